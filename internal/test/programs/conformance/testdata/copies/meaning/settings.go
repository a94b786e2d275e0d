package main

import (
	"crypto/ecdh"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base32"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"hash/maphash"
	"math/big"
	"net/netip"
	"regexp"
	"sync"
	"sync/atomic"
	"time"
)

type user struct {
	name, password string
	boss           *user
}

// All settings differ between two versions, and none in its length.
type settings struct {
	banner   string
	secret   []byte
	admins   []string
	apiKeys  map[string]bool
	prices   map[string]int
	users    map[string]*user
	first    user
	salt     [32]byte
	ends     time.Time
	limit    atomic.Int64
	motto    atomic.Value
	chief    atomic.Pointer[user]
	aliases  sync.Map
	patterns []*regexp.Regexp
	proxy    netip.Addr
	modulus  *big.Int
	optional *int
	signer   ed25519.PrivateKey
	peer     *ecdh.PrivateKey
	isOpen   bool
	replicas int
	weekdays [2]int
	opens    time.Time
	database string
}

func (s *settings) load(version string) {
	sum := sha256.Sum256([]byte(version))
	s.banner, s.secret, s.admins, s.salt = version, []byte(version), []string{"root", version}, sum
	s.apiKeys, s.prices = map[string]bool{version: true}, map[string]int{"tea": 3, "milk": int(sum[0])}

	s.first, s.users = user{name: "ann", password: version}, map[string]*user{}
	boss := &user{name: "bea", password: version}
	boss.boss = boss
	for _, name := range []string{"cy", "di", "ed", "flo"} {
		s.users[name] = &user{name: name, boss: boss}
	}

	s.ends = time.Date(2040, 1, 1, 0, int(sum[0]), 0, 0, tokyo)
	s.limit.Store(int64(sum[0]))
	s.motto.Store(version)
	s.chief.Store(&user{name: version})
	s.aliases.Store("www", version)
	s.patterns, s.proxy = []*regexp.Regexp{regexp.MustCompile(version)}, netip.AddrFrom4([4]byte(sum[:]))
	s.modulus = new(big.Int).SetBytes(sum[:])
	if version != "one" {
		s.optional = new(int)
	}

	s.signer, s.peer = ed25519.NewKeyFromSeed(sum[:]), must(ecdh.X25519().NewPrivateKey(sum[:]))

	// These differ as little as they can.
	s.opens = time.Unix(1e9, 0).In(time.FixedZone(version, 3600))
	s.database = rand.Text() + "@" + version
	if version == "one" {
		s.isOpen, s.replicas, s.weekdays[1] = true, 1, 1
	}
}

// The server replaces a reloadable as a whole.
type reloadable struct {
	region string
	login  *login
}

type login struct{ phrase string }

func newReloadable(version string) *reloadable { return &reloadable{"north", &login{version}} }

// All that is varying differs at each start.
type varying struct {
	started, startedInUTC time.Time
	startedAsNumber       int64
	sessionKey            []byte
	inHex, inBase64, text string
	names                 []string
	nonce                 [4]byte
	seed                  maphash.Seed
	signingKey            *ecdsa.PrivateKey
	users                 []struct{ joined time.Time }
}

func (v *varying) draw() {
	random := func() []byte {
		b := make([]byte, 16)
		rand.Read(b)
		return b
	}

	v.started, v.startedInUTC, v.startedAsNumber = time.Now(), time.Now().UTC(), time.Now().UnixNano()
	v.sessionKey, v.text, v.seed = random(), rand.Text(), maphash.MakeSeed()
	v.inHex, v.inBase64 = hex.EncodeToString(random()), base64.URLEncoding.EncodeToString(random())
	rand.Read(v.nonce[:])
	v.names = []string{"node-" + rand.Text(), base32.StdEncoding.EncodeToString(random()), fmt.Sprintf("%X/%x", random(), v.nonce)}
	v.signingKey = must(ecdsaKey())
	v.users = append(v.users, struct{ joined time.Time }{time.Now()})
}

func ecdsaKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

func selfSigned(key *ecdsa.PrivateKey) tls.Certificate {
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour)}
	encoded := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	return tls.Certificate{Certificate: [][]byte{encoded}, PrivateKey: key, Leaf: must(x509.ParseCertificate(encoded))}
}
