package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// A kind is a server that the judge has clients for.
type kind struct {
	launch
	clients  []string // programs that the model runs
	newModel func(*trial) model
}

const (
	httpGreeting = "GET /judge HTTP/1.0\r\n\r\n"
	mqttGreeting = "\x10\x0d\x00\x04MQTT\x04\x02\x00\x3c\x00\x01g" // CONNECT of the client "g"
)

// kinds returns the servers by name. README.md says which programs they are.
func kinds() map[string]kind {
	web := func(port int, newModel func(*trial) model, args ...string) kind {
		return kind{launch: launch{port: port, args: args, greeting: httpGreeting}, newModel: newModel}
	}

	goaws := web(4100, newQueues, "-config", "goaws.yaml")
	goaws.prepare = func(dir string) error {
		return os.WriteFile(filepath.Join(dir, "goaws.yaml"), []byte(queuesConfig), 0o644)
	}
	scribble := web(8080, newLobbies)
	scribble.env = []string{"LOBBY_CLEANUP_INTERVAL=24h"} // it would remove the lobbies without players

	return map[string]kind{
		"ergo":    ergoKind(),
		"gotify":  gotifyKind(),
		"niltalk": niltalkKind(),
		"screego": screegoKind(),
		"sibyl":   sibylKind(),

		"echo":        web(1323, newUsers),
		"scs":         web(4000, newSessions),
		"tollbooth":   web(12345, newRateLimit),
		"oidc":        web(9998, newOpenID),
		"oauth2":      web(9096, newOAuth, "-d=false"),
		"bigcache":    web(9090, newCacheWithStatistics, "-shards", "16", "-maxInWindow", "1000"), // the defaults allocate 300 MB
		"exactcache":  web(9090, newCache, "-shards", "16", "-maxInWindow", "1000"),
		"pushgateway": web(9091, newMetrics),
		"coder":       web(8080, newPostedChat, ":8080"),
		"melody":      web(5000, newSocketChat),
		"gorilla":     web(8080, newSocketChat),
		"goaws":       goaws,
		"scribble":    scribble,
		"mcp":         web(8000, newToolSessions, "-host", "0.0.0.0", "server"),

		"baskets":  web(55555, newBaskets, "-l", "0.0.0.0", "-token", masterToken, "-basket", "standing", "-size", "2000"),
		"inbucket": mailboxesKind(),
		"nsqd":     jobsKind(),
		"shiori":   bookmarksKind(),
		"webdav":   fileLocksKind(),

		"redcon": {launch{port: 6380, greeting: "PING\r\n"}, []string{"redis-cli"}, newRedis},
		"mochi":  {launch{port: 1883, greeting: mqttGreeting}, []string{"mosquitto_pub", "mosquitto_sub", "stdbuf"}, newBroker},
		"sshchat": {
			launch{port: 2022, args: []string{"--identity", sshKey}, prepare: makeSSHKey},
			[]string{"ssh", "ssh-keygen"}, newSSHChat,
		},
	}
}

// sshKey is the file of a new key, for the server and its clients alike.
const sshKey = "key"

func makeSSHKey(dir string) error {
	out, err := exec.Command("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", filepath.Join(dir, sshKey)).CombinedOutput()
	if err != nil {
		return fmt.Errorf("ssh-keygen: %w: %s", err, out)
	}
	return nil
}
