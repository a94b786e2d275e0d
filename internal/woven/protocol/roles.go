package protocol

// This file is what copies with ActiveOne say to their hub and to their launchers, and what copies under trial
// say to theirs.

// EnvControl is the number of an inherited socket of packets that leads to the launcher of a copy with ActiveOne.
// The first byte of each packet is one of the Control constants.
const EnvControl = "DISTGEAR_WOVEN_CONTROL"

// A Phase says how far a copy with ActiveOne has come. It is the Count of the copy's Role, and only grows. The numbers
// are stored in the ledger.
type Phase uint8

// The phases.
const (
	Starting  Phase = iota + 1 // the program's start-up runs; the Body is a Candidate
	StandsBy                   // its build is admitted, and it waits for the hub's Enter
	TakesOver                  // it has read that Enter
	Serves                     // it has joined
	Settled                    // it has served for so long that its build is not to blame for its death
	Drains                     // it takes no more connections
)

// MaxCandidate is the greatest size of an encoded Candidate, in bytes.
const MaxCandidate = 2048

// A Candidate describes a copy that wants to be the active one.
type Candidate struct {
	Build string // the same for the copies of one executable
	Label string // for operators
	Door  []byte // how other launchers reach its launcher; the hub does not read it
}

// Candidate appends a candidate.
func (w *Writer) Candidate(c Candidate) {
	w.Text(c.Build)
	w.Text(c.Label)
	w.Bytes(c.Door)
}

// Candidate reads a candidate.
func (r *Reader) Candidate() Candidate {
	return Candidate{Build: r.Text(), Label: r.Text(), Door: r.Bytes()}
}

// UnderstandsRoles is the Count of an Enter whose sender wants a Role if it has to wait for an active copy.
const UnderstandsRoles = 1

// The Needs of the hub's Role.
const (
	// PassedOver is for a copy whose build has died on taking over, while another build is active.
	PassedOver Needs = iota + 1

	// ShowsRoots is for a copy that waits behind the active one. The Role says nothing but that its Body has the roots,
	// as that of an Enter does.
	ShowsRoots
)

// The packets on the socket of EnvControl.
const (
	// ControlCandidate is the launcher's first packet, which waits when the copy starts. A Candidate without its
	// Build follows.
	ControlCandidate byte = iota + 1

	// ControlHeld offers the copy a listening socket, whose descriptor it carries. The copy uses that in place of
	// a new one. The Requested address of a Listener follows, as a Text.
	ControlHeld

	// ControlPhase has the copy's Phase as its second byte.
	ControlPhase

	// ControlRole has the frame of a Role that the hub has sent.
	ControlRole

	// ControlListener announces a Listener. It carries the descriptors of the listening socket and of its chute.
	//
	// A chute is a socket of packets. Each packet to the copy begins with one of the Chute constants. The copy sends one
	// packet when the program closes the listener, and waits until the launcher has closed both descriptors.
	ControlListener

	// ControlKeepAlive has the serial of a forwarded connection, and the KeepAlive that the program has given it.
	ControlKeepAlive
)

// The launcher's packets on a chute.
const (
	// ChuteConnection carries the descriptor of a connection. The client's address and the address that it has dialled
	// follow as two Texts, then the connection's serial and the ID of its standby. The serial is 0 for the client's own
	// socket. Any other socket of TCP is reset when it is closed, unless the copy lifts that first.
	ChuteConnection byte = iota + 1

	// ChuteStandbyStops has the ID of a standby that waits for the end of its connections.
	ChuteStandbyStops
)

// KeepAlive has the options of TCP's keep-alive.
type KeepAlive struct {
	IsOn           bool
	Idle, Interval int // seconds
	Count          int
}

// KeepAlive appends the options.
func (w *Writer) KeepAlive(k KeepAlive) {
	w.Bool(k.IsOn)
	w.Uint(uint64(k.Idle))
	w.Uint(uint64(k.Interval))
	w.Uint(uint64(k.Count))
}

// KeepAlive reads the options.
func (r *Reader) KeepAlive() KeepAlive {
	return KeepAlive{IsOn: r.Bool(), Idle: int(r.Uint()), Interval: int(r.Uint()), Count: int(r.Uint())}
}

// MaxControl is the greatest size of a packet on the socket of EnvControl or on a chute, in bytes.
const MaxControl = 8192

// A Listener describes a stream listener of a server, so that its counterpart in another copy can be found.
type Listener struct {
	IsUnix    bool
	Requested string // the network and address that the program has asked for; empty for an inherited socket
	Address   string // as it is bound
	Functions uint64 // a digest of the names of the functions that have opened it
	Goroutine uint64 // the ID of the goroutine that has
	IsLate    bool   // it was opened after the point at which a standby stands still
}

// Listener appends a listener.
func (w *Writer) Listener(l Listener) {
	w.Bool(l.IsUnix)
	w.Text(l.Requested)
	w.Text(l.Address)
	w.Uint(l.Functions)
	w.Uint(l.Goroutine)
	w.Bool(l.IsLate)
}

// Listener reads a listener.
func (r *Reader) Listener() Listener {
	return Listener{IsUnix: r.Bool(), Requested: r.Text(), Address: r.Text(), Functions: r.Uint(), Goroutine: r.Uint(), IsLate: r.Bool()}
}

// EnvTrial is the number of an inherited socket of packets. A copy that has it is under trial, and opens each TCP
// listener on a free port, since a front takes the one that the program has asked for. The first byte of each packet is
// one of the Trial constants, and the launcher answers each packet with one byte once it has acted on it.
const EnvTrial = "DISTGEAR_WOVEN_TRIAL"

// The packets on the socket of EnvTrial. Each has three texts: the network of a listener, the address that the program
// knows it by, and the address that it really has.
const (
	// TrialListens says that the listener is open.
	TrialListens = iota + 1

	// TrialAccepts says that the program waits for its first client there, and the copy has joined the others.
	TrialAccepts

	// TrialAcceptsEarly is TrialAccepts of a copy that has yet to join.
	TrialAcceptsEarly
)
