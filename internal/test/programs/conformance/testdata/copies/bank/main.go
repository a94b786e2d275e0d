// This server moves money between accounts. Its first line is its process ID. Each of its
// answers lists the version and the balance of the accounts in the request, so a history can be checked.
package main

import (
	"bufio"
	"fmt"
	"log"
	"net"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync"
)

type bank struct {
	accounts []*account

	mu      sync.RWMutex
	clients map[int]*client
}

type account struct {
	mu               sync.RWMutex
	version, balance int

	// statement has the last entries, by version. It makes garbage, and is a lazy map if keep is large.
	statement map[int]*entry
	keep      int
}

type entry struct{ balance string }

// A client's last transfer is kept, so that it can be sent again if its answer is lost.
type client struct {
	mu     sync.Mutex
	serial int
	answer string
}

func main() {
	b := &bank{clients: map[int]*client{}}
	for i := range 10 {
		a := &account{balance: 100, statement: map[int]*entry{}, keep: 3 + i%2*520}
		for age := range a.keep {
			a.statement[-age] = &entry{"100"}
		}
		b.accounts = append(b.accounts, a)
	}

	listener, err := net.Listen("tcp", os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(os.Getpid())
	for {
		conn, err := listener.Accept()
		if err != nil {
			log.Fatal(err)
		}
		go b.serve(conn)
	}
}

func (b *bank) serve(conn net.Conn) {
	defer conn.Close()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		words := strings.Fields(lines.Text())
		n := make([]int, len(words)-1)
		for i := range n {
			n[i], _ = strconv.Atoi(words[i+1])
		}

		if words[0] == "read" {
			fmt.Fprintln(conn, b.read(n))
		} else {
			fmt.Fprintln(conn, b.client(n[0]).transfer(n[1], n[2], b.accounts[n[3]], b.accounts[n[4]]))
		}
	}
}

// read shows accounts at one moment. Like transfer, it needs them in ascending order.
func (b *bank) read(numbers []int) (answer string) {
	for _, i := range numbers {
		b.accounts[i].mu.RLock()
		defer b.accounts[i].mu.RUnlock()
		answer += b.accounts[i].String()
	}
	return answer
}

func (b *bank) client(id int) *client {
	b.mu.RLock()
	c := b.clients[id]
	b.mu.RUnlock()
	if c != nil {
		return c
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	if b.clients[id] == nil {
		b.clients[id] = new(client)
	}
	return b.clients[id]
}

func (c *client) transfer(serial, amount int, from, to *account) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if serial == c.serial {
		return c.answer
	}
	if serial != c.serial+1 {
		return fmt.Sprintf("fault: transfer %d follows %d", serial, c.serial)
	}

	// The section is half done while it waits for the second account, and other goroutines commit.
	from.mu.Lock()
	defer from.mu.Unlock()
	from.add(-amount)
	runtime.Gosched()

	to.mu.Lock()
	defer to.mu.Unlock()
	to.add(amount)
	c.serial, c.answer = serial, from.String()+to.String()
	return c.answer
}

func (a *account) add(amount int) {
	a.version++
	a.balance += amount
	a.statement[a.version] = &entry{strconv.Itoa(a.balance)}
	delete(a.statement, a.version-a.keep)
}

func (a *account) String() string {
	last := a.statement[a.version]
	if last == nil || last.balance != strconv.Itoa(a.balance) || len(a.statement) != a.keep {
		return fmt.Sprintf("fault: version %d has the balance %d, and %v as the last of %d entries;", a.version, a.balance, last, len(a.statement))
	}
	return fmt.Sprintf("%d:%d;", a.version, a.balance)
}
