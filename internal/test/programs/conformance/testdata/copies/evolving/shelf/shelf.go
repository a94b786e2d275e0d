// Package shelf has a stored type whose name has the path of the module.
package shelf

type Book struct{ Title string }
