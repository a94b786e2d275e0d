package broker

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

// A server changes its store as soon as it opens it, and in a cluster it deletes the streams that
// the others do not know. Whether a store may be opened is therefore judged from its files. These
// are their places in the pinned version of NATS; package hub tests them with real servers.
const (
	streamsDir    = "jetstream/$G/streams"
	groupsDir     = "jetstream/$SYS/_js_" // one folder for each Raft group
	configFile    = "meta.inf"
	configSumFile = "meta.sum"
	stagedFile    = "meta.inf.new" // becomes the configFile once its checksum is written
	peersFile     = "peers.idx"
	blocksDir     = "msgs"
	blockExt      = ".blk"
)

// MetaGroup is the Raft group of all servers, which keeps the list of streams.
const MetaGroup = "_meta_"

// Stored describes the files of a store directory.
type Stored struct {
	Streams map[string]StoredStream // by name
	voters  []string                // the IDs of the cluster's servers
}

// StoredStream describes the files of a log, or of its objects.
type StoredStream struct {
	Replicas    int // 0 if the stream's configuration cannot be read
	Created     time.Time
	Description string
	HasData     bool

	// Groups are the names of the Raft groups that replicate the stream, or once did. NATS draws a
	// name when it creates a replicated stream, so the name is the identity of that stream's history.
	Groups []string
}

// ReadStored describes a store directory without changing it. A directory that does not exist has
// no streams.
func ReadStored(dir string) (Stored, error) {
	root := os.DirFS(dir)
	stored := Stored{Streams: map[string]StoredStream{}}
	streams, err := folders(root, streamsDir)
	if err != nil {
		return stored, err
	}
	for _, name := range streams {
		if stored.Streams[name], err = readStream(root, path.Join(streamsDir, name)); err != nil {
			return stored, err
		}
	}

	groups, err := folders(root, groupsDir)
	if err != nil {
		return stored, err
	}
	for _, group := range groups {
		cfg, err := readConfig(root, path.Join(groupsDir, group))
		if err != nil {
			return stored, err
		}
		if name := cfg.Metadata["stream"]; cfg.Metadata["type"] == "stream" {
			stream := stored.Streams[name]
			stream.Groups = append(stream.Groups, group)
			stored.Streams[name] = stream
		}
	}

	stored.voters, err = readVoters(root)
	return stored, err
}

// Voters returns how many servers vote in the cluster of this store; 0 if it was never in one.
func (s Stored) Voters() int { return len(s.voters) }

// Votes reports whether a server of this name is one of the Voters.
func (s Stored) Votes(server string) bool { return slices.Contains(s.voters, voterID(server)) }

const voterIDLen = 8

// voterID returns the ID under which a server votes, as NATS derives it from the name.
func voterID(server string) string {
	const digits = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz"
	sum := sha256.Sum256([]byte(server))
	for i := range voterIDLen {
		sum[i] = digits[int(sum[i])%len(digits)]
	}
	return string(sum[:voterIDLen])
}

// readVoters reads the size of the cluster, the number of IDs, and the IDs.
func readVoters(root fs.FS) (ids []string, err error) {
	const header = 8
	b, err := fs.ReadFile(root, path.Join(groupsDir, MetaGroup, peersFile))
	if err != nil || len(b) < header {
		return nil, ignoreAbsent(err)
	}

	count := binary.LittleEndian.Uint32(b[4:])
	for b = b[header:]; count > 0 && len(b) >= voterIDLen; count, b = count-1, b[voterIDLen:] {
		ids = append(ids, string(b[:voterIDLen]))
	}
	return ids, nil
}

// storedConfig is what is needed of a configFile.
type storedConfig struct {
	Created     time.Time
	Description string            `json:"description"`
	Replicas    int               `json:"num_replicas"`
	Metadata    map[string]string `json:"metadata"`
}

// readConfig returns the zero value if the file is missing or cut.
func readConfig(root fs.FS, dir string) (cfg storedConfig, err error) {
	b, err := readConfigFile(root, dir)
	if err != nil || json.Unmarshal(b, &cfg) != nil {
		return storedConfig{}, ignoreAbsent(err)
	}
	return cfg, nil
}

// readConfigFile returns the configuration that NATS will use: the staged one, if a kill came after its checksum.
func readConfigFile(root fs.FS, dir string) ([]byte, error) {
	staged, err := fs.ReadFile(root, path.Join(dir, stagedFile))
	if ignoreAbsent(err) != nil {
		return nil, err
	}
	sum, err := fs.ReadFile(root, path.Join(dir, configSumFile))
	if ignoreAbsent(err) != nil {
		return nil, err
	}

	if len(staged) > 0 && configSum(dir, staged) == string(sum) {
		return staged, nil
	}
	return fs.ReadFile(root, path.Join(dir, configFile))
}

// configSum returns the content of the configSumFile for a configuration.
func configSum(dir string, config []byte) string {
	sum := newChecksum(path.Base(dir))
	sum.Write(config)
	return hex.EncodeToString(sum.Sum(nil))
}

func readStream(root fs.FS, dir string) (StoredStream, error) {
	cfg, err := readConfig(root, dir)
	if err != nil {
		return StoredStream{}, err
	}

	files, err := fs.ReadDir(root, path.Join(dir, blocksDir))
	hasData := slices.ContainsFunc(files, func(f fs.DirEntry) bool {
		info, err := f.Info()
		return err == nil && path.Ext(f.Name()) == blockExt && info.Size() > 0
	})
	return StoredStream{Replicas: cfg.Replicas, Created: cfg.Created, Description: cfg.Description, HasData: hasData}, ignoreAbsent(err)
}

// StoredFiles returns the files of a store that a server cannot do without, as paths with slashes
// from dir. It leaves out indexes, which a server builds again, and what belongs to consumers.
func StoredFiles(dir string) (files []string, err error) {
	root := os.DirFS(dir)
	for _, parent := range []string{streamsDir, groupsDir} {
		names, err := folders(root, parent)
		if err != nil {
			return nil, err
		}

		for _, name := range names {
			if parent == groupsDir && strings.HasPrefix(name, consumerGroupPrefix) {
				continue
			}
			for _, folder := range []string{path.Join(parent, name), path.Join(parent, name, blocksDir)} {
				entries, err := fs.ReadDir(root, folder)
				if ignoreAbsent(err) != nil {
					return nil, err
				}
				for _, e := range entries {
					if n := e.Name(); n == configFile || n == configSumFile || n == peersFile || path.Ext(n) == blockExt {
						files = append(files, path.Join(folder, n))
					}
				}
			}
		}
	}
	return files, nil
}

// folders returns the names in dir, except those that NATS has renamed in order to delete them.
func folders(root fs.FS, dir string) (names []string, err error) {
	entries, err := fs.ReadDir(root, dir)
	for _, e := range entries {
		if !e.Type().IsRegular() && !strings.HasPrefix(e.Name(), ".") {
			names = append(names, e.Name())
		}
	}
	return names, ignoreAbsent(err)
}

func ignoreAbsent(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}
