// Two goroutines own the state, and wait from their start on to send it.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
)

var deposits, balances, draws = make(chan int), make(chan int), make(chan int)

func keep() {
	balance := 0
	for {
		select {
		case amount := <-deposits:
			balance += amount
		case balances <- balance:
		}
	}
}

type dispenser struct{ next int }

var tickets dispenser

func (d *dispenser) run() {
	for {
		draws <- d.next
		d.next++
	}
}

func answer(command string) int {
	switch command {
	case "deposit":
		deposits <- 5
	case "draw":
		return <-draws
	}
	return <-balances
}

func main() {
	go keep()
	go tickets.run()

	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(listener.Addr())
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go func() {
			for lines := bufio.NewScanner(conn); lines.Scan(); {
				fmt.Fprintln(conn, answer(lines.Text()))
			}
		}()
	}
}
