// Values of every size and shape go through channels and come back.
package main

import (
	"fmt"
	"strings"
)

func echo[T any](v T) T {
	there, back := make(chan T), make(chan T, 1)
	go func() { back <- <-there }()
	there <- v
	return <-back
}

func main() {
	n, c, array := 1, make(chan int), new([4]int)
	fmt.Println(echo(struct{}{}), echo(byte(3)), echo([3]byte{1, 2, 3}), echo(2+3i), echo("text"))
	fmt.Println(echo([5000]int{4999: 9})[4999], echo([300]*int{299: &n})[299] == &n, echo(c) == c)
	fmt.Println(echo([]int(nil)) == nil, echo([]int{}) == nil, cap(echo(array[4:])), cap(echo(array[1:2:3])))
	fmt.Println(echo[any](nil), echo[any](7), echo[any](7000), echo[any]((*int)(nil)) == nil, echo(map[int]int(nil)) == nil)
	fmt.Println(echo(strings.ToUpper)("f"), echo(func() int { n++; return n })(), echo(strings.Repeat("ab", 9)[3:6]))
}
