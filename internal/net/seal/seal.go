// Package seal encrypts the values that a node sends to the hub, and opens those that come from there. See
// docs/adr/encryption.md.
//
//	ring, err := seal.Load(setting)
//	b := ring.First().Seal(plain, seal.Input("order"))
//	plain, err = ring.Open(b, seal.Input("order"))
//
// A nil *Ring has no keys, and a nil *Key leaves values as they are. So callers need no second path for a
// node without encryption.
//
// # Guarantees
//
// Each value is encrypted by AES-256-GCM under a key of its own, which is derived from the configured key and
// 160 random bits. So the limit of 2^32 random nonces for one key does not apply. A value opens only at the
// Place for which it was sealed. No error and no formatting verb shows a key.
//
// # Files
//
//	seal.go    keys, and sealing with them
//	ring.go    the keys of a node, and opening with them
//	parse.go   keys as people write them
//	report.go  reports and the texts of errors
package seal

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/distgear/distgear/internal/base/sealed"
)

// keySize is the size of a key, in bytes.
const keySize = 32

// A Key seals values. It is safe for concurrent use.
type Key struct {
	id     sealed.KeyID
	label  string
	header []byte // the magic and the ID

	// secret returns what the keys of values are derived from. It is a function so that fmt cannot print it.
	secret func() *[keySize]byte
	sums   cipher.Block // see HideSum
}

// NewKey returns the text of a new random key.
func NewKey() string {
	var b [keySize]byte
	_, _ = rand.Read(b[:]) // never fails
	return base64.StdEncoding.EncodeToString(b[:])
}

func newKey(material []byte) (*Key, error) {
	derived, err := hkdf.Key(sha256.New, material, nil, "distgear values 1", 2*keySize+sealed.IDSize)
	if err != nil {
		return nil, err
	}
	secret, id := [keySize]byte(derived), derived[2*keySize:]

	k := &Key{id: sealed.KeyID(hex.EncodeToString(id)), header: append([]byte(sealed.Magic), id...)}
	k.label, k.secret = k.id.Label(), func() *[keySize]byte { return &secret }
	if k.sums, err = aes.NewCipher(derived[keySize : 2*keySize]); err != nil {
		return nil, err
	}

	// Go's strict FIPS mode refuses GCM with a nonce of the caller. That must show now, and not in Seal.
	_, err = cipher.NewGCM(k.sums)
	return k, err
}

// ID returns the ID of the key, or "" for nil.
func (k *Key) ID() sealed.KeyID {
	if k == nil {
		return ""
	}
	return k.id
}

// Label returns ID().Label().
func (k *Key) Label() string { return k.label }

// Format implements fmt.Formatter.
func (k *Key) Format(f fmt.State, _ rune) { _, _ = fmt.Fprint(f, "key ", k.ID()) }

// A Place says what a value is, and whose. It is the value's associated data.
type Place struct {
	what byte // stored values depend on these letters
	name string
}

// Input is the place of the input of an event or action. It has no ID, since a schedule's input is sealed
// before its runs have one.
func Input(kind string) Place { return Place{'i', kind} }

// Journal is the place of a unit of a run's journal.
func Journal(id string) Place { return Place{'j', id} }

// Result is the place of the result or the error of a run or task.
func Result(id string) Place { return Place{'r', id} }

// Summary is the place of the record of a run that has ended.
func Summary(id string) Place { return Place{'e', id} }

// Signal is the place of a signal to a run.
func Signal(id string) Place { return Place{'s', id} }

// Reply is the place of a run's reply to a signal.
func Reply(id string) Place { return Place{'a', id} }

// Status is the place of the status of a run, and of the progress of a task.
func Status(id string) Place { return Place{'p', id} }

// Outcome is the place of the deposited outcome of a command with a key.
func Outcome(key string) Place { return Place{'o', key} }

// Transfer is the place of a value that passes from node to node through the object with a name.
func Transfer(object string) Place { return Place{'v', object} }

// Message is the place of the frames between two endpoints. route names both.
func Message(route string) Place { return Place{'m', route} }

func (p Place) bytes() []byte {
	return append(append(make([]byte, 0, 1+len(p.name)), p.what), p.name...)
}

// Seal returns a value in its sealed form, which differs at each call. A nil key returns the value itself.
func (k *Key) Seal(value []byte, at Place) []byte {
	if k == nil {
		return value
	}
	return k.AppendSealed(nil, value, at)
}

// AppendSealed appends the sealed form of a value to b. The key must not be nil.
func (k *Key) AppendSealed(b, value []byte, at Place) []byte {
	b = append(slices.Grow(b, len(value)+sealed.Overhead), k.header...)
	b = b[:len(b)+sealed.SaltSize]
	salt := b[len(b)-sealed.SaltSize:]
	_, _ = rand.Read(salt) // never fails

	return k.cipherFor(salt).Seal(b, []byte(onlyNonce), value, at.bytes())
}

// onlyNonce serves all values, since no two have the same key.
const onlyNonce = "distgear/gcm"

// ErrDamaged means that a value does not open although the node has its key.
var ErrDamaged = errors.New("a sealed value is damaged, or was moved from another place")

// appendOpened is the inverse of AppendSealed.
func (k *Key) appendOpened(b, value []byte, at Place) ([]byte, error) {
	salt := value[len(k.header):sealed.HeaderSize]
	b, err := k.cipherFor(salt).Open(b, []byte(onlyNonce), value[sealed.HeaderSize:], at.bytes())
	if err != nil {
		return nil, ErrDamaged
	}
	return b, nil
}

// cipherFor returns the cipher of the value with a salt. Its key is the hash of the secret and the salt, which
// both have a fixed length.
func (k *Key) cipherFor(salt []byte) cipher.AEAD {
	var material [keySize + sealed.SaltSize]byte
	copy(material[copy(material[:], k.secret()[:]):], salt)
	key := sha256.Sum256(material[:])

	block, _ := aes.NewCipher(key[:]) // newKey has tried both
	aead, _ := cipher.NewGCM(block)
	return aead
}

// sumRounds is the number of rounds of the Feistel network in HideSum.
const sumRounds = 4

// HideSum encrypts the checksum of a run's input. The ledger recognizes a repeated raise by the result, but
// cannot test guesses of the input. A keyed hash would do that too, but RevealSum could not move it to another
// key once the run has continued with another input. A nil key returns sum.
func (k *Key) HideSum(sum uint64, run string) uint64 {
	if k == nil {
		return sum
	}

	left, right, tweak := uint32(sum>>32), uint32(sum), sha256.Sum256([]byte(run))
	for round := range sumRounds {
		left, right = right, left^k.mix(&tweak, round, right)
	}
	return uint64(left)<<32 | uint64(right)
}

// RevealSum is the inverse of HideSum.
func (k *Key) RevealSum(sum uint64, run string) uint64 {
	if k == nil {
		return sum
	}

	left, right, tweak := uint32(sum>>32), uint32(sum), sha256.Sum256([]byte(run))
	for round := sumRounds - 1; round >= 0; round-- {
		left, right = right^k.mix(&tweak, round, left), left
	}
	return uint64(left)<<32 | uint64(right)
}

// mix is the round function of HideSum.
func (k *Key) mix(tweak *[sha256.Size]byte, round int, half uint32) uint32 {
	block := [aes.BlockSize]byte(tweak[:])
	binary.BigEndian.PutUint32(block[:], half)
	block[4] = byte(round)
	k.sums.Encrypt(block[:], block[:])
	return binary.BigEndian.Uint32(block[:])
}
