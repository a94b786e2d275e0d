// Client posts a line on a wall, and prints the wall up to that line.
package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
)

func main() {
	if len(os.Args) != 3 || len(os.Args[2]) > 125 {
		log.Fatal("usage: client ADDRESS LINE, with a line of at most 125 bytes")
	}
	if err := post(os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func post(address, line string) error {
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, "http://"+address+"/ws", nil)
	if err != nil {
		return err
	}
	request.Header = http.Header{
		"Connection": {"Upgrade"}, "Upgrade": {"websocket"}, "Sec-Websocket-Version": {"13"},
		"Sec-Websocket-Key": {base64.StdEncoding.EncodeToString([]byte(rand.Text()[:16]))},
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusSwitchingProtocols {
		return fmt.Errorf("%s answers %s", address, response.Status)
	}

	// A whole text, with a mask.
	mask := rand.Text()[:4]
	frame := append([]byte{0x81, 0x80 | byte(len(line))}, mask...)
	for i := range len(line) {
		frame = append(frame, line[i]^mask[i%4])
	}
	if _, err := response.Body.(io.Writer).Write(frame); err != nil {
		return err
	}

	for input := bufio.NewReader(response.Body); ; {
		var header [2]byte
		if _, err := io.ReadFull(input, header[:]); err != nil {
			return err
		}
		text := make([]byte, header[1])
		if _, err := io.ReadFull(input, text); err != nil {
			return err
		}
		if fmt.Printf("%s\n", text); string(text) == line {
			return nil
		}
	}
}
