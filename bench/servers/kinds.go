package main

import (
	"errors"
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

func (k kind) findClients() error {
	for _, client := range k.clients {
		if _, err := exec.LookPath(client); err != nil {
			return err
		}
	}
	return nil
}

// webKind returns a kind whose server speaks HTTP/1.
func webKind(port int, newModel func(*trial) model, args ...string) kind {
	return kind{launch: launch{port: port, args: args, greeting: httpGreeting}, newModel: newModel}
}

// grpcKind returns a kind whose server speaks gRPC without TLS.
func grpcKind(port int, newModel func(*trial) model, args ...string) kind {
	return kind{launch: launch{port: port, args: args, greeting: grpcGreeting}, newModel: newModel}
}

// withFile returns the kind with a file in its working directory. With {copy} in the name, each copy has its own.
func (k kind) withFile(name, text string) kind {
	k.prepare = func(dir string) (err error) {
		for i := range copies {
			path := filepath.Join(dir, numbered([]string{name}, i)[0])
			err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644))
		}
		return err
	}
	return k
}

const (
	grpcGreeting = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00" // the preface, and empty settings
	httpGreeting = "GET /judge HTTP/1.0\r\n\r\n"
	mqttGreeting = "\x10\x0d\x00\x04MQTT\x04\x02\x00\x3c\x00\x01g" // CONNECT of the client "g"
)

// kinds returns the servers by name. methods/real-servers.md says which programs they are.
func kinds() map[string]kind {
	scribble := webKind(8080, newLobbies)
	scribble.env = []string{"LOBBY_CLEANUP_INTERVAL=24h"} // it would remove the lobbies without players

	oidc := webKind(9998, newOpenID)
	oidc.env = []string{"REDIRECT_URI=" + openIDCallback} // the default differs between its releases

	mqttClients := []string{"mosquitto_pub", "mosquitto_sub", "stdbuf"}
	gmqtt := kind{launch{port: 1883, args: []string{"start", "-c", "gmqtt.yml"}, greeting: mqttGreeting}, mqttClients, newBrokerWithoutRetainedWills}
	olric := kind{launch: launch{port: 3320, args: []string{"-c", "olric.yaml"}, greeting: "PING\r\n"}, newModel: newOlricKeyspace}

	return map[string]kind{
		"ergo":    ergoKind(),
		"gotify":  gotifyKind(),
		"niltalk": niltalkKind(),
		"screego": screegoKind(),
		"sibyl":   sibylKind(),

		"echo":        webKind(1323, newUsers),
		"scs":         webKind(4000, newSessions),
		"tollbooth":   webKind(12345, newRateLimit),
		"oidc":        oidc,
		"oauth2":      webKind(9096, newOAuth, "-d=false"),
		"bigcache":    webKind(9090, newCacheWithStatistics, "-shards", "16", "-maxInWindow", "1000"), // the defaults allocate 300 MB
		"exactcache":  webKind(9090, newCache, "-shards", "16", "-maxInWindow", "1000"),
		"pushgateway": webKind(9091, newMetrics),
		"coder":       webKind(8080, newPostedChat, ":8080"),
		"melody":      webKind(5000, newSocketChat),
		"gorilla":     webKind(8080, newSocketChat),
		"goaws":       webKind(4100, newQueues, "-config", "goaws.yaml").withFile("goaws.yaml", queuesConfig),
		"scribble":    scribble,
		"mcp":         webKind(8000, newToolSessions, "-host", "0.0.0.0", "server"),

		"baskets":  webKind(55555, newBaskets, "-l", "0.0.0.0", "-token", masterToken, "-basket", "standing", "-size", "2000"),
		"inbucket": mailboxesKind(),
		"nsqd":     jobsKind(),
		"shiori":   bookmarksKind(),
		"webdav":   fileLocksKind(),

		"cloudtasks":  tasksKind(),
		"ldlm":        grpcKind(3144, newLocks, "--listen_address", ":3144", "--ipc_socket_file", ""),
		"secrets":     grpcKind(9090, newSecrets),
		"ipe":         webKind(8080, newPusher, "-logtostderr").withFile("config.yml", pusherConfig),
		"ayame":       webKind(3000, newSignaling).withFile("config.ini", signalingConfig),
		"movienight":  webKind(8089, newCinema, "--config", "settings{copy}.json").withFile("settings{copy}.json", cinemaConfig),
		"smocker":     webKind(8081, newMocks, "-mock-server-listen-port", mockPort),
		"godis":       {launch: launch{port: 6399, greeting: "PING\r\n"}, newModel: newKeyspace},
		"chihaya":     webKind(6969, newSwarms, "--config", "chihaya.yaml").withFile("chihaya.yaml", swarmsConfig),
		"aggregation": webKind(8080, newSums, "--apiListen", ":8080"),
		"crane":       webKind(1338, newRegistry, "registry", "serve", "--address", ":1338"),
		"pastebin":    webKind(8000, newPastes, "--bind", ":8000", "--expiry", "24h"),

		"pubsub":    grpcKind(9090, newTopics),
		"grpcchat":  grpcKind(6262, newStreamedChat, "-s"),
		"kms":       grpcKind(9090, newKeyRings),
		"nexus":     webKind(8080, newWAMPRouter, "-ws", ":8080", "-realm", "judged"),
		"galene":    webKind(8443, newConferences, "-insecure", "-turn", "", "-static", "groups").withFile("groups/judged.json", conferenceGroup),
		"wormhole":  webKind(8000, newWormholes, "server", "-http", ":8000", "-https=", "-stun=", "-debug", ":"+wormholeMetricsPort),
		"statsd":    webKind(9102, newStatsdCounters, "--statsd.listen-tcp=:"+statsdPort, "--statsd.listen-udp=", "--statsd.event-flush-interval=20ms"),
		"toxiproxy": webKind(8474, newProxies, "-host", "0.0.0.0"),
		"awsbox":    webKind(4569, newKinesis, "-addr", ":4569", "-logLevel", "info", "-kinesisStreamCreateDuration", streamCreation.String()),
		"estimate":  estimatesKind(),
		"gmqtt":     gmqtt.withFile("gmqtt.yml", `listeners: [{address: ":1883"}]`),
		"olric":     olric.withFile("olric.yaml", olricConfig),

		"redcon": {launch{port: 6380, greeting: "PING\r\n"}, []string{"redis-cli"}, newRedis},
		"mochi":  {launch{port: 1883, greeting: mqttGreeting}, mqttClients, newBroker},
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
