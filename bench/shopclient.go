package main

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net"
	"strconv"
	"sync"
	"time"
)

// shopTimeout is how long a shop may take to start, or to answer.
const shopTimeout = time.Minute

// A shopClient is one HTTP connection to a shop. It is not the client of net/http, which needs more CPU than
// the server on the same machine, and so would hide the differences between the sides.
type shopClient struct {
	net.Conn

	answers *bufio.Reader
	buffer  []byte
	cookie  string // the session that the shop has set last
}

func dialShop(address string) (*shopClient, error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	return &shopClient{Conn: conn, answers: bufio.NewReader(conn)}, nil
}

// expect sends a request such as "GET /cart", and returns an error unless the answer is 200 with the body want.
func (c *shopClient) expect(request, session, want string) error {
	c.SetDeadline(time.Now().Add(shopTimeout))
	c.buffer = fmt.Appendf(c.buffer[:0], "%s HTTP/1.1\r\nHost: shop\r\nCookie: session=%s\r\n\r\n", request, session)
	if _, err := c.Write(c.buffer); err != nil {
		return fmt.Errorf("%s: %w", request, err)
	}

	ok, length, err := c.readHeader()
	if err == nil {
		c.buffer = append(c.buffer[:0], make([]byte, length)...)
		_, err = io.ReadFull(c.answers, c.buffer)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", request, err)
	}
	if !ok || string(bytes.TrimSpace(c.buffer)) != want {
		return fmt.Errorf("%s: got %.80q, want %.80q", request, c.buffer, want)
	}
	return nil
}

func (c *shopClient) readHeader() (ok bool, length int, err error) {
	for {
		text, err := c.answers.ReadSlice('\n')
		if text = bytes.TrimSpace(text); err != nil || len(text) == 0 {
			return ok, length, err
		}

		ok = ok || string(text) == "HTTP/1.1 200 OK"
		if value, found := bytes.CutPrefix(text, []byte("Content-Length: ")); found {
			length, _ = strconv.Atoi(string(value)) // a wrong length gives a wrong body
		}
		if value, found := bytes.CutPrefix(text, []byte("Set-Cookie: session=")); found {
			value, _, _ = bytes.Cut(value, []byte(";"))
			c.cookie = string(value)
		}
	}
}

// A cart is what a client knows of its session, so that it can check every answer.
type cart struct {
	session string
	teas    int
}

func (k *cart) json() string { return `{"tea":` + strconv.Itoa(k.teas) + "}" }

// newCart starts a session with one item.
func (c *shopClient) newCart() (*cart, error) {
	if err := c.expect("POST /session", "", ""); err != nil {
		return nil, err
	}
	k := &cart{session: c.cookie}
	return k, c.addToCart(k)
}

func (c *shopClient) showCart(k *cart) error { return c.expect("GET /cart", k.session, k.json()) }

func (c *shopClient) addToCart(k *cart) error {
	k.teas++
	return c.expect("POST /cart/tea", k.session, k.json())
}

// eachClient calls work for n clients at once. It returns one of their errors, which mostly have one cause.
func eachClient(n int, work func(client int) error) error {
	errs := make([]error, n)
	var clients sync.WaitGroup
	for i := range n {
		clients.Go(func() { errs[i] = work(i) })
	}
	clients.Wait()
	return cmp.Or(errs...)
}
