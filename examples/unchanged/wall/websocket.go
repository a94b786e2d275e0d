package main

// This file has as much of RFC 6455 as the wall needs: texts of up to 125 bytes. A real server would use a library.

import (
	"bufio"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

const (
	wholeText = 0x81 // the first byte of a frame
	masked    = 0x80 // in its second byte, beside the length
	maxText   = 125
)

type socket struct {
	conn  net.Conn
	input *bufio.Reader
}

func upgrade(response http.ResponseWriter, request *http.Request) (*socket, error) {
	key := request.Header.Get("Sec-WebSocket-Key")
	if key == "" {
		return nil, errors.New("this is a WebSocket")
	}
	conn, buffers, err := http.NewResponseController(response).Hijack()
	if err != nil {
		return nil, err
	}

	// The first read reports a broken connection.
	sum := sha1.Sum([]byte(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n\r\n",
		base64.StdEncoding.EncodeToString(sum[:]))
	return &socket{conn, buffers.Reader}, nil
}

func (s *socket) read() (string, error) {
	var header [6]byte // with the mask
	if _, err := io.ReadFull(s.input, header[:]); err != nil {
		return "", err
	}
	if header[0] != wholeText || header[1] < masked || header[1]-masked > maxText {
		return "", errors.New("the frame is no short text")
	}

	text := make([]byte, header[1]-masked)
	_, err := io.ReadFull(s.input, text)
	for i := range text {
		text[i] ^= header[2+i%4]
	}
	return string(text), err
}

func (s *socket) write(text string) error {
	_, err := s.conn.Write(append([]byte{wholeText, byte(len(text))}, text...))
	return err
}
