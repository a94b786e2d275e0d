package rights

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const secret = "a-secret-of-some-length"

var example = `anna:
  may: operate
  token: ` + Hash(secret) + `
everybody:
  may: look
  certificate: "*"
workers:
  may: join, raise
  certificate: worker-*
stolen:
  may: nothing
  certificate: worker-7
pool:
  may: [join]
  token: [0000000000000001, 0000000000000002]
  nodes: pool-*-a, spare
`

func parse(t *testing.T, text string) *Table {
	t.Helper()
	table, err := Parse([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return table
}

func certificate(name string) *x509.Certificate {
	return &x509.Certificate{Subject: pkix.Name{CommonName: name}}
}

func TestTable_FindsRights(t *testing.T) {
	table := parse(t, example)
	for token, want := range map[string]Right{
		secret + "\n": Look | Raise | Operate, "0000000000000001": Join, "0000000000000002": Join, Hash(secret): 0, "": 0, "1": 0,
	} {
		if id, ok := table.ByToken(token); id.Rights != want || ok != (want != 0) {
			t.Errorf("token %q: %+v, %v", token, id, ok)
		}
	}
	for name, want := range map[string]Right{"Worker-1": Join | Raise, "worker-7": 0, "anna": Look, "": 0} {
		if id, _ := table.ByCertificate(certificate(name)); id.Rights != want || id.Name != name {
			t.Errorf("certificate %q: %+v", name, id)
		}
	}
}

func TestIdentity_MayBe(t *testing.T) {
	table := parse(t, example)
	pool, _ := table.ByToken("0000000000000001")
	anna, _ := table.ByToken(secret)
	worker, _ := table.ByCertificate(certificate("worker-1"))
	starred, _ := table.ByCertificate(certificate("worker-*"))

	for node, owner := range map[string]string{"pool-1-a": "pool", "spare": "pool", "pool-a": "", "pool": "", "anna": "", "worker-1": "worker-1", "worker-2": ""} {
		for _, id := range []Identity{pool, anna, worker, starred} {
			if got := id.MayBe(node); got != (id.Name == owner) {
				t.Errorf("%s may be %s: %v", id.Name, node, got)
			}
		}
	}
}

func TestParse_AsPeopleSaveIt(t *testing.T) {
	for _, text := range []string{
		"\xef\xbb\xbf" + strings.ReplaceAll(example, "\n", " \r\n"),
		"\xff\xfe" + strings.Join(strings.Split(example, ""), "\x00") + "\x00",
		"---\n# caf\xe9\n" + strings.NewReplacer("may: ", "May:\t", "operate", "OPERATE", Hash(secret), strings.ToUpper(Hash(secret))).Replace(example),
		strings.ReplaceAll(example, " ", "\u00a0"),
		strings.ReplaceAll(example, Hash(secret), secret),
		strings.NewReplacer("worker-7", "“worker-7”", `"*"`, "„*“", "spare", "‘spare’").Replace(example),
		strings.ReplaceAll(example, "worker-7", "worker-7\u200b"),
		"# nobody yet\r\n{}\r\n\n" + example,
	} {
		if !reflect.DeepEqual(parse(t, text), parse(t, example)) {
			t.Errorf("%q has another meaning", text)
		}
	}
}

func TestParse_Nobody(t *testing.T) {
	for _, text := range []string{"{}", "{}\n", "---\n{}\n# nobody\n", "{}\n...\n"} {
		if _, ok := parse(t, text).ByToken(secret); ok {
			t.Errorf("%q admits somebody", text)
		}
	}
}

func TestParse_NamesTheFault(t *testing.T) {
	for text, want := range map[string]string{
		"# nobody":                          "no entries",
		"a: {limits: {rate: 0}}":            "above zero",
		"a: {limits: {speed: 1}}":           "none of rate",
		"- a":                               "line 1: want names",
		"a: SECRET":                         "line 1: want may",
		"a:\n\ttoken: SECRET":               "line 2: there is a tab",
		"a:\n  may: admin\n  token: SECRET": `line 2: "admin" is none of look`,
		"a: {may: look, token:SECRET}":      "the key is none of",
		"a: {token: SECRET}":                "has no rights",
		"a: {may: look}":                    "neither a token nor",
		"a: {may: look, token: }":           "want a value",
		"a: {may: look, token: x}":          "shorter than",
		"a: {may: look, token: sha256:12}":  "64 hexadecimal",
		"a: {may: look, certificate: *}":    "needs quotes",
		"a: {may: look, certificate: a**}":  "more than one *",
		"a: {may: look, may: hub}":          "already appears in line 1",
		"a: {limits: {rate: 5,000}}":        "without commas",
		"```yaml\na: {}\n```":               "line 1: remove the ```",
		"a: {}\n\x00b\x00:\x00":             "line 2: the file continues in UTF-16",
		"{}\n\na: {may: look}":              `line 3: "a" has neither`,
		"a: [":                              "it is not YAML: ",

		"a: {may: look, token: SECRET, nodes: b}":                       "may not join",
		"a: {may: look, token: SECRET}\nb: {may: hub, token: SECRET}":   `line 2: "b" has the same token`,
		"a: {may: look, certificate: c}\nb: {may: hub, certificate: C}": "the same certificate",
	} {
		_, err := Parse([]byte(strings.ReplaceAll(text, "SECRET", secret)))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), secret) {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

func TestFile_Reloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "rights.yaml")
		save := func(text string) {
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			<-time.After(CheckEvery)
		}

		save(example)
		var log strings.Builder
		f, err := Open(path, slog.New(slog.NewTextHandler(&log, nil)))
		if err != nil {
			t.Fatal(err)
		}

		first := f.Table()
		for _, text := range []string{example, "", "", "anna: [", strings.Repeat("#", maxFile+1)} {
			if save(text); f.Table() != first {
				t.Errorf("%.20q has replaced the table", text)
			}
		}
		if n := strings.Count(log.String(), "is invalid"); n != 3 {
			t.Errorf("%d faults are logged, want 3:\n%s", n, &log)
		}

		save("{}")
		if id, ok := f.Table().ByToken(secret); ok {
			t.Errorf("%+v is still known", id)
		}
	})
}

func TestMay_WiderRightsIncludeTheNarrow(t *testing.T) {
	for word, want := range map[string][3]bool{
		"metrics": {true, false, false}, "Observe": {true, true, false}, "look": {true, true, true}, "operate": {true, true, true},
		"hub": {true, true, true}, "raise join upload": {},
	} {
		set, err := ParseRights([]string{word})
		id := Identity{Rights: set}
		if got := [3]bool{id.May(Metrics), id.May(Observe), id.May(Look)}; got != want || err != nil {
			t.Errorf("%s: %v, %v", word, got, err)
		}
	}
}
