package seal

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/base/sealed"
	"github.com/distgear/distgear/internal/machine/taskqueue"
	"github.com/distgear/distgear/internal/net/fault"
	"github.com/distgear/distgear/internal/net/transport/wire"
)

const (
	testKey  = "++8BAgMEBQYHCAkKCwwNDg8QERITFBUWFxgZGhv///w="
	otherKey = "Z3JlZW4gaWRlYXMgc2xlZXAgZnVyaW91c2x5IDAwMDI="
)

func load(t testing.TB, setting string) *Ring {
	t.Helper()
	r, err := Load(setting)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func writeFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "my keys")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestLoad_Spellings(t *testing.T) {
	raw, _ := base64.StdEncoding.DecodeString(testKey)
	inHex, want := hex.EncodeToString(raw), load(t, testKey).First().ID()
	for name, content := range map[string]string{
		"newline":  testKey + "\n",
		"windows":  "\ufeff" + testKey + "\r\n" + otherKey + "\r\n",
		"utf-16":   "\xff\xfe" + strings.Join(strings.Split(testKey+"\r\n", ""), "\x00") + "\x00",
		"hex":      inHex,
		"HEX":      "0x" + strings.ToUpper(inHex),
		"url":      base64.RawURLEncoding.EncodeToString(raw),
		"binary":   string(raw),
		"comments": "# since May\r" + testKey + " # new\n\n" + otherKey,
		"json":     `["` + testKey + `", "` + otherKey + `"]`,
		"yaml":     "- " + testKey + "\n- " + otherKey,
		"twice":    testKey + ";" + inHex + ", none",
	} {
		if got := load(t, writeFile(t, content)+"\n").First().ID(); got != want {
			t.Errorf("%s: got the key %s, want %s", name, got, want)
		}
	}

	if r := load(t, "None, "+testKey); r.First() != nil || r.Any().ID() != want {
		t.Errorf("with none first, %v seals and %v opens", r.First(), r.Any())
	}
}

func TestLoad_Faults(t *testing.T) {
	for name, setting := range map[string]string{
		"blank":        " \n",
		"cut off":      testKey[:42],
		"one is wrong": otherKey + "," + testKey + "A",
		"empty file":   writeFile(t, "# nothing\n"),
		"passphrase":   writeFile(t, "correct horse battery staple 123"),
		"large file":   writeFile(t, strings.Repeat(" ", maxFileSize)+testKey),
		"too many":     strings.Repeat(testKey+",", maxKeys+1),
		"folder":       t.TempDir(),

		"a missing file that reads as base64": "/run/secrets/distgear/encryption/keys/prodA",
	} {
		if _, err := Load(setting); err == nil {
			t.Errorf("%s: no error", name)
		} else if strings.Contains(err.Error(), testKey[4:20]) || strings.Contains(err.Error(), "horse") {
			t.Errorf("%s: the error quotes the key: %v", name, err)
		}
	}
}

func TestRing_KeysThatLeaveTheFileStillOpen(t *testing.T) {
	path := writeFile(t, testKey)
	r := load(t, path)
	value := r.First().Seal([]byte("a"), Input("e"))

	if err := os.WriteFile(path, []byte(otherKey), 0o600); err != nil {
		t.Fatal(err)
	}
	if changed, err := r.Reload(); !changed || err != nil || len(r.Keys()) != 1 {
		t.Fatalf("changed %v, error %v, keys %v", changed, err, r.Keys())
	}
	if plain, err := r.Open(value, Input("e")); string(plain) != "a" {
		t.Errorf("got %q, %v", plain, err)
	}
}

func TestSeal_OpensOnlyUnchangedAtItsPlace(t *testing.T) {
	r := load(t, testKey)
	value := r.First().Seal([]byte("secret"), Signal("a"))
	if len(value) != len("secret")+sealed.Overhead || bytes.Equal(value, r.First().Seal([]byte("secret"), Signal("a"))) {
		t.Errorf("the value has %d bytes, or is the same each time", len(value))
	}

	for _, at := range []Place{Signal("b"), Reply("a")} {
		if _, err := r.Open(value, at); !errors.Is(err, ErrDamaged) {
			t.Errorf("at %v: %v", at, err)
		}
	}
	for i := len(sealed.Magic); i < len(value); i++ {
		changed := bytes.Clone(value)
		changed[i] ^= 1
		if _, err := r.Open(changed, Signal("a")); err == nil {
			t.Errorf("it opens with byte %d changed", i)
		}
	}
	for _, other := range []*Ring{nil, load(t, otherKey)} {
		if _, err := other.Open(value, Signal("a")); MissingKey(err) != r.First().ID() || !errors.Is(err, fault.ErrSealed) {
			t.Errorf("without the key: %v", err)
		}
	}
}

// Values and checksums are stored, so no release may derive them in another way.
func TestSeal_StoredForm(t *testing.T) {
	r := load(t, testKey)
	value, _ := hex.DecodeString("e544470120d182bf30918f1a4b2d691ad0d30dbecece550ae9edcd9de346315d23b908a9af475bc0b63f6f86d6669de964a0")
	if plain, err := r.Open(value, Input("order")); string(plain) != "stored" {
		t.Errorf("got %q, %v; a new one is %x", plain, err, r.First().Seal([]byte("stored"), Input("order")))
	}

	const hidden = 0xdf1ab87a03c85571
	if got := r.First().HideSum(7, "run"); got != hidden || r.First().RevealSum(hidden, "run") != 7 {
		t.Errorf("the hidden sum is %#x", got)
	}
}

func TestSeal_TextsAndErrors(t *testing.T) {
	r, long := load(t, testKey), strings.Repeat("é", 300)
	if got := r.OpenText(taskqueue.ShortenMessage(r.First().SealText(long))); got != taskqueue.ShortenMessage(long) {
		t.Errorf("a text that the ledger has kept opens as %q", got)
	}

	e := &wire.Error{Message: "secret", Stack: "secret", Chain: []string{"secret"}, Flags: wire.Permanent, AfterMS: 5}
	closed := r.First().SealError(e, Result("a"))
	if bytes.Contains(wire.AppendError(nil, closed), []byte("secret")) || !reflect.DeepEqual(r.OpenError(closed, Result("a")), e) {
		t.Errorf("the error is sealed as %v", closed)
	}
	if unread := (*Ring)(nil).OpenError(closed, Result("a")); !fault.TraceOf(unread).Is(fault.ErrSealed) || unread.Flags != e.Flags {
		t.Errorf("without the key the error is %v", unread)
	}
}

func TestKey_IsNeverPrinted(t *testing.T) {
	k := load(t, testKey).First()
	if got := fmt.Sprintf("%#v %x", k, k); got != fmt.Sprint("key ", k.ID(), " key ", k.ID()) {
		t.Error(got)
	}
}

func TestSeal_NoKeyCostsNothing(t *testing.T) {
	var r *Ring
	value := make([]byte, 100)
	if n := testing.AllocsPerRun(10, func() { _, _ = r.Open(r.First().Seal(value, Input("e")), Input("e")) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func BenchmarkSealAndOpen(b *testing.B) {
	r := load(b, testKey)
	for _, size := range []int{100, 64 << 10} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			value := make([]byte, size)
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				_, _ = r.Open(r.First().Seal(value, Input("e")), Input("e"))
			}
		})
	}
}
