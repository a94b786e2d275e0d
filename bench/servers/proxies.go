package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

// proxies models Toxiproxy: a proxy stays as it was written, and an enabled one forwards connections.
type proxies struct{ *trial }

type proxy struct {
	Name     string `json:"name"`
	Listen   string `json:"listen"`
	Upstream string `json:"upstream"`
	Enabled  bool   `json:"enabled"`
}

func newProxies(t *trial) model {
	p := proxies{t}
	return model{story: p.keepDisabled, spans: []span{p.forwardAcrossFault}}
}

func (p proxies) post(status int, path string, sent proxy) (stored proxy, err error) {
	body, _ := json.Marshal(sent)
	err = p.expectJSON(&stored, status, "POST "+path, string(body))
	return stored, err
}

func (p proxies) remove(name string) error {
	_, err := p.expect(http.StatusNoContent, "DELETE /proxies/"+name, "")
	return err
}

func (p proxies) keepDisabled() error {
	disabled := proxy{Name: p.name("proxy"), Listen: "127.0.0.1:0", Upstream: "new"}
	if _, err := p.post(http.StatusCreated, "/proxies", disabled); err != nil {
		return err
	}
	path := "/proxies/" + disabled.Name
	c := p.watch("the upstream of "+path, disabled.Upstream, func() (string, error) {
		var read proxy
		body, err := p.fetch(path)
		if body != "" {
			err = json.Unmarshal([]byte(body), &read)
		}
		return read.Upstream, err
	})
	return p.overwrite(c, func(upstream string) (err error) {
		if upstream == "" {
			return p.remove(disabled.Name)
		}
		disabled.Upstream = upstream
		_, err = p.post(http.StatusOK, path, disabled)
		return err
	})
}

// forwardAcrossFault creates a proxy for a server of the clients. It is enough if one copy forwards.
func (p proxies) forwardAcrossFault() (func() error, error) {
	name := p.name("forwarding")
	upstream, err := p.serveForStep(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, name) })
	if err != nil {
		return nil, err
	}
	listen := "0.0.0.0:0"
	if host, _, _ := net.SplitHostPort(upstream); net.ParseIP(host).IsLoopback() {
		listen = net.JoinHostPort(host, "0")
	}
	created, err := p.post(http.StatusCreated, "/proxies", proxy{Name: name, Listen: listen, Upstream: upstream, Enabled: true})
	if err != nil {
		return nil, err
	}
	_, port, _ := net.SplitHostPort(created.Listen)

	forwardAtAnyCopy := func() (failures error) {
		for _, address := range p.addresses {
			host, _, _ := net.SplitHostPort(address)
			a, err := p.sendTo(net.JoinHostPort(host, port), "GET /", "")
			if err == nil && a.body == name {
				return nil
			}
			if err == nil {
				err = a.unexpected()
			}
			failures = errors.Join(failures, err)
		}
		return fmt.Errorf("no copy forwards for %s: %w", name, failures)
	}
	forward := func() error { return eventually(p.patience, forwardAtAnyCopy) }
	return flow{forward, func() error { return p.remove(name) }}.run, forward()
}
