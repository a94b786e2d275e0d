package broker

import (
	"strings"

	"github.com/nats-io/nats.go"
)

// noResponders is the status with which a server answers a message that has no subscriber.
const noResponders = "503"

// PublishTracked publishes a message, and has the function given to Undelivered called if no node
// subscribes to the subject. reply must begin with the prefix given there.
//
// When the function is called, the message was certainly not delivered: the server keeps nothing.
// When it is not called, the message may still have been lost behind the server.
func (c *Conn) PublishTracked(subject, reply string, data []byte) error {
	return c.nc.PublishRequest(c.outgoing(subject), reply, data)
}

// Undelivered calls f for each message of PublishTracked that had no subscriber. f gets the rest of
// the reply subject after prefix, which must end with a dot. The rules of Subscribe apply.
func (c *Conn) Undelivered(prefix string, f func(message string)) (stop func(), err error) {
	return c.subscribe(prefix+">", func(m *nats.Msg) {
		if len(m.Data) == 0 && m.Header.Get("Status") == noResponders {
			f(strings.TrimPrefix(m.Subject, prefix))
		}
	})
}
