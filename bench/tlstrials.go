package main

import (
	"os"
	"path/filepath"

	"github.com/distgear/distgear/internal/net/certs"
)

// tlsTrial measures commands-string through the hub: in the clear, with TLS, and with TLS between
// confined nodes. It then does so over a direct connection, without and with TLS.
func tlsTrial(sp spec, o options) (map[string]float64, error) {
	root, err := os.MkdirTemp("", "bench-tls-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(root)

	folder, err := certs.Issue(root, certs.Request{Name: "bench", Hosts: []string{"127.0.0.1"}})
	if err != nil {
		return nil, err
	}
	rights := filepath.Join(root, "rights.yaml")
	if err := os.WriteFile(rights, []byte("nodes: {may: join, certificate: bench, nodes: '*'}\n"), 0o600); err != nil {
		return nil, err
	}

	var rates []float64
	for _, with := range []spec{{NoDirect: true}, {NoDirect: true, TLS: folder}, {NoDirect: true, TLS: folder, Rights: rights}, {}, {TLS: folder}} {
		sp.Row, sp.TLS, sp.Rights, sp.NoDirect = "commands-string", with.TLS, with.Rights, with.NoDirect
		values, err := pairTrial(sp, o)
		if err != nil {
			return nil, err
		}
		rates = append(rates, values["rate"])
	}
	return map[string]float64{"clear": rates[0], "tls": rates[1] / rates[0], "rights": rates[2] / rates[0], "direct": rates[4] / rates[3]}, nil
}
