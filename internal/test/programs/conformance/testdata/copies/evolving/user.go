package main

import "fmt"

type (
	role     int
	standing uint8
	stage    string
	seconds  int
	shift    int
)

type user struct {
	role     role
	standing standing
	stage    stage
	timeout  seconds
}

var roleNames = [numRoles]string{admin: "admin", member: "member"}

func (u *user) describe() string {
	return fmt.Sprint(roleNames[u.role], " ", u.standing == owing, u.stage == draft, min(u.timeout, maxTimeout))
}
