//go:build second

package lru

type Cache struct{ evictions, Size int }
