package broker

import (
	"encoding/binary"
	"encoding/hex"
	"strings"

	"github.com/nats-io/nats.go"
)

// Between two confined nodes the forwarder is not needed, and would cost throughput.
// The subject names the receiver and the sender, the permissions allow only the true sender, and the
// receiver compares it with what the payload says.

const pairPrefix = "_DGN." // then the receiver's life, then senderToken

// confinedLives is the top four bits of the life of every confined connection. Other lives begin
// with the time, and have these bits only between 1978 and 1987.
const confinedLives = 1

func senderToken(life uint64, name string) string {
	return hex.EncodeToString(append(binary.BigEndian.AppendUint64(nil, life), name...))
}

// PairSubject returns the subject on which this connection reaches SubscribePairs of another
// life. It returns "" unless both are confined.
func (c *Conn) PairSubject(to uint64) string {
	if c.claim == nil || !IsConfined(to) {
		return ""
	}
	return pairPrefix + lifeToken(to) + senderToken(c.claim.life, c.claim.name)
}

// SubscribePairs calls f with each message from another confined connection, and with its proved
// sender. Nothing has checked the data. name is valid during the call. The rules of Subscribe apply.
func (c *Conn) SubscribePairs(f func(life uint64, name, data []byte)) (stop func(), err error) {
	prefix := pairPrefix + lifeToken(c.Life())
	var sender []byte
	return c.subscribe(prefix+"*", func(m *nats.Msg) {
		var err error
		if sender, err = hex.AppendDecode(sender[:0], []byte(strings.TrimPrefix(m.Subject, prefix))); err == nil && len(sender) >= 8 {
			f(binary.BigEndian.Uint64(sender), sender[8:], m.Data)
		}
	})
}

// IsConfined reports whether a node's life is that of a confined connection.
func IsConfined(life uint64) bool { return life>>60 == confinedLives }
