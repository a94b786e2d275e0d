package distgear

import (
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// fit is what hubs take as a node's name.
var fit = regexp.MustCompile(`^[A-Za-z0-9]([A-Za-z0-9._-]{0,126}[A-Za-z0-9])?$`)

func TestNodeName(t *testing.T) {
	random := rand.New(rand.NewPCG(testkit.Seed(t), 0))
	for host, want := range map[string]string{
		"alpha":                 "alpha",
		"api-6d9f7-x2":          "api-6d9f7-x2",
		"3f2a1bc09d8e":          "3f2a1bc09d8e",
		"Build_Box":             "Build_Box",
		"web-1.eu.example.com":  "web-1",
		"10.0.0.7":              "10.0.0.7",
		"fe80::1":               "fe80-1",
		"Ann's MacBook Pro":     "Ann-s-MacBook-Pro",
		"-edge-":                "edge",
		"büro":                  "b-ro",
		"сервер":                "node",
		"":                      "node",
		strings.Repeat("a", 70): strings.Repeat("a", 63),
	} {
		name := defaultNodeName(host, random.Uint64())
		i := strings.LastIndexByte(name, '-')
		if i < 0 || name[:i] != want || len(name)-i-1 != 10 {
			t.Errorf("host %q: %q, want %q and ten letters", host, name, want)
		}
		if !fit.MatchString(name) {
			t.Errorf("host %q: no hub takes a node called %q", host, name)
		}
	}
}

// Of 16 random bits, as there were once, 300 nodes had two alike half the time.
func TestNodeName_Differs(t *testing.T) {
	seed := testkit.Seed(t)
	r := rand.New(rand.NewPCG(seed, 0))
	seen := map[string]bool{}
	for range 10_000 {
		name := defaultNodeName("app", r.Uint64())
		if seen[name] {
			t.Fatalf("seed %d: two nodes are called %q", seed, name)
		}
		seen[name] = true
	}
}
