// Package bundle defines the file that `distgear build` writes. Its parts, in this order:
//
//	plain    the ordinary executable, with a stub in package runtime
//	woven    the woven executable
//	agent    the distgear command for the program's platform; empty if a cross-build could not obtain it
//	config   a Config, as JSON
//	trailer  the offsets of woven, agent and config, and a magic string: 8 bytes each
//
// Linux loads the first part only, so alone the file is the plain program. If DISTGEAR_HUB is set,
// or the build or the environment asks for paging, the stub replaces the process with the agent
// before any package of the program is initialised:
//
//	distgear program-agent DESCRIPTOR-OF-THE-FILE ARG0 ARGS...
//
// The agent connects to the hub and starts the woven part. Linking the agent into the program
// would not do: its modules would have to agree with the user's, and its init functions would run.
package bundle

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"io"
	"os"
	"time"
)

// AgentCommand is the hidden command that the stub calls.
const AgentCommand = "program-agent"

const (
	magic       = "distgear"
	magicPaged  = "distpage" // tells the stub that Config has Paged or Memory
	magicCopies = "distcopy" // or else Copies, so that their variables are not ignored without a hub
	trailerSize = 32
)

// ErrDamaged means that a file does not end as a bundle does.
var ErrDamaged = errors.New("the file is not as `distgear build` wrote it: do not strip or compress it")

// Config is what a build has fixed.
type Config struct {
	Version             string // of DistGear
	Name                string // of the program
	Modes, Home, Spread []string
	Paged, Local        []string
	Memory              int64 // bytes

	Common, Commands, CAnywhere []string `json:",omitempty"`

	Survive string // auto, always or off; empty in a build that cannot take checkpoints
	Repeat  []string
	Grace   time.Duration // zero means the default
	Losses  int           // likewise

	// Hash is the SHA-256 of the woven part, in hexadecimal. Write sets it, so that no process need read all of that part
	// to identify its build. It is empty in the files of earlier releases.
	Hash string `json:",omitempty"`

	Patience *time.Duration `json:",omitempty"` // nil means the default

	Copies *Copies `json:",omitempty"` // nil for a program with a home
}

// Copies is what the build of a program with roots has fixed.
type Copies struct {
	Sharing Sharing
	State   string        // empty means Config.Name
	Lease   time.Duration // zero means the hub's default
}

// Sharing has the keys of distgear.yaml that say what copies share.
type Sharing struct {
	Roots, Own, Shared []string
	Join, Unlocked     string

	Active   string   `json:",omitempty"`
	Shutdown string   `json:",omitempty"`
	Settings []string `json:",omitempty"`
	Inherit  []string `json:",omitempty"`
	Accept   []string `json:",omitempty"`

	Hidden, Shown []string `json:",omitempty"`

	Statistics []string `json:",omitempty"`

	Dropped, Added, Renamed []string

	Empty []string `json:",omitempty"`
}

// Unpacked is a bundle that is ready to run.
type Unpacked struct {
	Config

	Origin string   // the path of the bundle
	Woven  *os.File // can be executed by its Name until it is closed
}

// Write writes a bundle to w.
func Write(w io.Writer, plain, woven, agent io.Reader, config Config) error {
	var trailer []byte
	var offset int64
	hash := sha256.New()
	for _, part := range []io.Reader{plain, io.TeeReader(woven, hash), agent} {
		n, err := io.Copy(w, part)
		if err != nil {
			return err
		}
		offset += n
		trailer = binary.LittleEndian.AppendUint64(trailer, uint64(offset))
	}

	config.Hash = hex.EncodeToString(hash.Sum(nil))
	if err := json.NewEncoder(w).Encode(config); err != nil {
		return err
	}
	ending := magic
	if len(config.Paged) > 0 || config.Memory > 0 {
		ending = magicPaged
	} else if config.Copies != nil {
		ending = magicCopies
	}
	_, err := w.Write(append(trailer, ending...))
	return err
}

// Read returns the woven part and the configuration of a bundle that has size bytes.
func Read(file io.ReaderAt, size int64) (woven io.Reader, config Config, err error) {
	end := size - trailerSize
	if end < 0 {
		return nil, config, ErrDamaged
	}
	var trailer [trailerSize]byte
	if _, err := file.ReadAt(trailer[:], end); err != nil {
		return nil, config, err
	}

	offset := func(i int) int64 { return int64(binary.LittleEndian.Uint64(trailer[8*i:])) }
	wovenAt, agentAt, configAt := offset(0), offset(1), offset(2)
	ordered := 0 <= wovenAt && wovenAt <= agentAt && agentAt <= configAt && configAt <= end
	if ending := string(trailer[trailerSize-len(magic):]); ending != magic && ending != magicPaged && ending != magicCopies || !ordered {
		return nil, config, ErrDamaged
	}

	if json.NewDecoder(io.NewSectionReader(file, configAt, end-configAt)).Decode(&config) != nil {
		return nil, config, ErrDamaged
	}
	return io.NewSectionReader(file, wovenAt, agentAt-wovenAt), config, nil
}
