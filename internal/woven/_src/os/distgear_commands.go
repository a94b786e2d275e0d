package os

// This file decides at home whether a child process runs on another machine, as the setting commands allows.
// distgear_remote.go follows such a command, and distgear_host.go runs it.

import (
	"internal/distgear/commands"
	"internal/distgear/member"
	"internal/distgear/protocol"
	"internal/stringslite"
	"runtime"
	"sync"
	"syscall"
)

// dgChildren has the child processes that the program has not waited for yet, by their IDs.
var dgChildren struct {
	sync.Mutex
	own        map[int]dgOwnChild
	remote     map[int]*dgCommand
	remotePids int // that were given out
}

// A dgOwnChild is a child of this process.
type dgOwnChild struct {
	report member.CommandReport
	work   member.Child // counts nothing unless the command would travel with its goroutine
}

func init() { syscall.DGSignalCommand = dgSignalCommand }

func StartProcess(name string, argv []string, attr *ProcAttr) (*Process, error) {
	if !member.FollowsCommands() || attr == nil {
		return StartProcessNative(name, argv, attr)
	}

	line := commands.Read(name, argv, member.ListedCommands)
	report := member.CommandReport{Name: line.Name, IsListed: len(line.Entries) > 0, IsAway: member.Apart}
	isLocal := member.StaysWithGoroutine(attr.Dir)
	if report.IsListed && !isLocal && runtime.DGProcess == protocol.Home {
		c := dgNewCommand(line, name, argv, attr)
		if c.startAway(attr) {
			return newPIDProcess(c.pid), nil
		}
		if report.Obstacle = c.obstacle; c.obstacle == "" {
			report.Obstacle = c.refusal
		}
	}

	// The command counts while it starts, or the next ones would find home idle too.
	member.CountCommand(protocol.Home, 1)
	p, err := StartProcessNative(name, argv, attr)
	if err != nil {
		member.CountCommand(protocol.Home, -1)
		return nil, err
	}
	child := dgOwnChild{report: report}
	if isLocal {
		child.work = member.BeginChild()
	}

	dgChildren.Lock()
	defer dgChildren.Unlock()
	if dgChildren.own == nil {
		dgChildren.own = map[int]dgOwnChild{}
	}
	dgChildren.own[p.Pid] = child
	return p, nil
}

// dgFindProcess returns nil unless an ID is that of a command on another machine.
func dgFindProcess(pid int) *Process {
	if pid < syscall.DGFirstRemotePid {
		return nil
	}
	return newPIDProcess(pid)
}

func (p *Process) wait() (*ProcessState, error) {
	if !member.FollowsCommands() {
		return p.waitNative()
	}

	pid := p.Pid
	dgChildren.Lock()
	c := dgChildren.remote[pid]
	child, isOwn := dgChildren.own[pid]
	delete(dgChildren.own, pid)
	dgChildren.Unlock()

	if c != nil {
		<-c.ended
		c.forget()
		p.doRelease(statusDone)
		return c.state, nil
	}

	state, err := p.waitNative()
	if isOwn {
		if err == nil {
			child.report.Work = int64(state.userTime() + state.systemTime())
		}
		child.work.End(child.report.Work)
		member.CountCommand(protocol.Home, -1)
		member.ReportCommand(child.report)
	}
	return state, err
}

func dgNewCommand(line commands.Line, path string, argv []string, attr *ProcAttr) *dgCommand {
	// A repetition needs these after the program may have changed them.
	line.Words = append([]string(nil), line.Words...)
	c := &dgCommand{line: line, path: path, argv: append([]string(nil), argv...), starter: member.BeginCommand(line.Entries)}
	if c.env = append([]string(nil), attr.Env...); attr.Env == nil {
		c.env = Environ()
	}

	c.kind = attr.Dir
	for _, program := range line.Programs {
		c.kind += "\x00" + program
	}
	return c
}

// startAway reports whether a member has started the command. If so, a goroutine follows it.
func (c *dgCommand) startAway(attr *ProcAttr) bool {
	process := member.TakeMachine(c.kind)
	if process == protocol.Home {
		return false
	}

	if c.obstacle = c.describe(attr); c.obstacle != "" {
		member.CountCommand(process, -1)
	} else if c.register(); c.startInMember(process) {
		c.takeStreams()
		member.GoUntracked(c.supervise)
		return true
	}

	c.forget()
	c.closeDuplicates()
	if c.obstacle != "" {
		c.warn(c.obstacle)
	}
	return false
}

// dgObstacles has the commands for which home has printed an obstacle. The lock of package member guards it.
var dgObstacles map[string]bool

// warn prints only the first obstacle of a command, since each may name another file.
func (c *dgCommand) warn(obstacle string) {
	isFirst := false
	member.Exclusively(func() {
		if dgObstacles == nil {
			dgObstacles = map[string]bool{}
		}
		isFirst, dgObstacles[c.line.Name] = !dgObstacles[c.line.Name], true
	})
	if isFirst {
		member.Warn("the command " + c.line.Name + " runs at home: " + obstacle)
	}
}

// describe finds the working directory and the streams of the command. It returns what keeps it at home, or "".
func (c *dgCommand) describe(attr *ProcAttr) (obstacle string) {
	if s := attr.Sys; s != nil {
		c.hasGroup = s.Setpgid || s.Setsid
		if s.Chroot != "" || s.Credential != nil || s.Ptrace || s.Setctty || s.Noctty || s.Foreground || s.Pgid != 0 || s.PidFD != nil ||
			s.Cloneflags|s.Unshareflags != 0 || len(s.UidMappings)+len(s.GidMappings)+len(s.AmbientCaps) > 0 || s.UseCgroupFD {
			return "its SysProcAttr concerns home's machine"
		}
	}

	dir := attr.Dir
	if dir == "" {
		dir = "."
	}
	resolved, status, err := syscall.DGResolve(dir)
	if err != nil {
		return "its working directory " + dir + " cannot be opened: " + err.Error()
	}
	folder, everywhere := syscall.DGFolderOf(resolved, &status)
	if folder == nil {
		return "its working directory " + resolved + " is outside the directories of the setting common"
	}
	c.dir = everywhere

	if len(attr.Files) != len(c.streams) {
		return "it has other open files than its three streams"
	}
	for i, f := range attr.Files {
		if obstacle := c.describeStream(i, f); obstacle != "" {
			return obstacle
		}
	}
	return ""
}

// The ways in which a stream reaches the command.
const (
	dgNullStream   byte = iota
	dgPipedStream       // home relays its bytes
	dgFileStream        // an input that the member opens itself, or an output that it collects in a file of its own
	dgJoinedStream      // standard error is standard output
)

// A dgStream is one of the three descriptors that the program has given to a command.
type dgStream struct {
	way       byte
	duplicate int // unless 0, home's own descriptor for it
	status    syscall.Stat_t

	path   string // of an input that is a file
	offset int64
}

func (c *dgCommand) describeStream(i int, f *File) (obstacle string) {
	const nullDevice = 1<<8 | 3

	defer f.dgKeepForChild()()
	defer runtime.KeepAlive(f)
	s, fd := &c.streams[i], int(f.dgFdForChild())
	if syscall.Fstat(fd, &s.status) != nil {
		return "one of its streams is closed"
	}

	switch kind := s.status.Mode & syscall.S_IFMT; {
	case kind == syscall.S_IFCHR && s.status.Rdev == nullDevice:
		return ""
	case i == 0 && (fd == 0 || kind != syscall.S_IFIFO && kind != syscall.S_IFREG):
		return "it reads the program's own input, a socket or a device" // home would read more of that than the command does
	case i == 2 && dgIsSameFile(&s.status, &c.streams[1].status):
		s.way = dgJoinedStream
		return ""
	case kind != syscall.S_IFREG:
		s.way = dgPipedStream
	case i == 0:
		folder, everywhere := syscall.DGFolderOf(syscall.DGPathOf(fd), &s.status)
		if folder == nil || !syscall.DGStampOf(everywhere).Matches(syscall.DGStampOfStatus(&s.status)) {
			return "its input " + f.Name() + " is outside the directories of the setting common"
		}
		s.way, s.path = dgFileStream, everywhere
		s.offset, _ = syscall.Seek(fd, 0, 1)
	default:
		s.way = dgFileStream // and no pipe, since encoders go back to complete a header if they can
	}

	duplicate, _, err := syscall.Syscall(syscall.SYS_FCNTL, uintptr(fd), syscall.F_DUPFD_CLOEXEC, 3)
	if err != 0 {
		return "home cannot relay its streams: " + err.Error()
	}
	s.duplicate = int(duplicate)
	return ""
}

func dgIsSameFile(a, b *syscall.Stat_t) bool { return a.Dev == b.Dev && a.Ino == b.Ino }

func (c *dgCommand) closeDuplicates() {
	for _, s := range &c.streams {
		if s.duplicate != 0 {
			syscall.DGAbandon(s.duplicate)
		}
	}
}

// dgNeeds is what a machine must have in order to run a command as home's would.
type dgNeeds struct {
	folders  []int // indices of common folders
	programs []dgProgram
	files    []dgNamedFile // each folder precedes the files in it
	size     int           // of the paths that home has looked at
}

type dgProgram struct {
	name string
	hash uint64
}

// A dgNamedFile is a path that a command may use, as home finds it. Most words of a command name no file.
type dgNamedFile struct {
	path   string // absolute, and not cleaned
	stamp  syscall.DGStamp
	rights byte
}

// findNeeds looks at the command's programs and files. It returns what keeps it at home, or "".
func (c *dgCommand) findNeeds() (n dgNeeds, obstacle string) {
	for _, name := range c.line.Programs {
		if hash := dgHashOfProgram(name, c.dir, c.env); hash != 0 {
			n.programs = append(n.programs, dgProgram{name, hash})
		} else if name == c.line.Programs[0] {
			return n, "its executable cannot be read"
		}
	}

	paths := []string{c.dir}
	if input := c.streams[0].path; input != "" {
		paths = append(paths, input)
	}
	for _, word := range c.line.Words {
		if commands.MeansOwnMachine(word) {
			return n, "its argument " + word + " would mean something else on another machine"
		}
		paths = append(paths, commands.Paths(word)...)
	}

	seen := map[string]bool{}
	for _, path := range paths {
		if obstacle := n.addPath(dgJoin(c.dir, path), seen); obstacle != "" {
			return n, "it names " + path + ", which " + obstacle
		}
		if n.size > dgLongestPiece { // it grows with the square of a word that is no path, such as JSON
			return n, "its arguments are too long to look for paths in them"
		}
	}

	// A value may be a secret, so no message has it.
	for _, variable := range commands.AddedVariables(c.env, Environ()) {
		name, value, _ := stringslite.Cut(variable, "=")
		differs := commands.MeansOwnMachine(value)
		for _, path := range commands.Paths(value) {
			differs = differs || n.size > dgLongestPiece || n.addPath(dgJoin(c.dir, path), seen) != ""
		}
		if differs {
			return n, "its variable " + name + " may mean something else on another machine"
		}
	}
	return n, ""
}

// addPath adds an absolute path. If no such file exists, the nearest folder that does counts as well.
func (n *dgNeeds) addPath(path string, seen map[string]bool) (obstacle string) {
	if seen[path] || commands.IsEverywhere(path) {
		return ""
	}
	seen[path] = true
	n.size += len(path)

	resolved, status, err := syscall.DGResolve(path)
	if err != nil {
		parent := dgParentOf(path)
		switch {
		case syscall.Lstat(path, &status) == nil:
			return "is a link to no file"
		case parent != "/" && !syscall.DGStampOf(dgTopOf(path)).Exists():
			return n.addMissingTop(path)
		}
		obstacle = n.addPath(parent, seen)
		n.files = append(n.files, dgNamedFile{path: path})
		return obstacle
	}

	folder, _ := syscall.DGFolderOf(resolved, &status)
	file := dgNamedFile{path, syscall.DGStampOf(path), syscall.DGMayRead}
	if file.stamp.IsFolder() {
		file.rights |= syscall.DGMayWrite
	}
	file.rights = syscall.DGRightsHere(path, file.rights)

	switch {
	case folder == nil:
		return "is outside the directories of the setting common"
	case !file.stamp.IsFolder() && !file.stamp.IsRegular():
		return "is a pipe, socket or device"
	case file.rights&syscall.DGMayWrite != 0 && !folder.IsMarked:
		return "may be each machine's own, since home could not write to " + member.CommonFolders[folder.Index] + "; list a directory in common to which it can write"
	}

	n.files = append(n.files, file)
	if last := len(n.folders) - 1; last < 0 || n.folders[last] != folder.Index {
		n.folders = append(n.folders, folder.Index)
	}
	return ""
}

// addMissingTop adds a path whose first element does not exist. Most are patterns of sed, the rest of a URL or the like.
// But a command that may write to / could create it, as mkdir -p does, and would do so on its own machine.
func (n *dgNeeds) addMissingTop(path string) (obstacle string) {
	if stringslite.HasPrefix(path, "//") {
		return ""
	}
	if syscall.DGRightsHere("/", syscall.DGMayWrite) != 0 {
		return "is outside the directories of the setting common"
	}
	n.files = append(n.files, dgNamedFile{path: dgTopOf(path)}) // the member may have more rights
	return ""
}

func dgJoin(dir, path string) string {
	if stringslite.HasPrefix(path, "/") {
		return path
	}
	return dir + "/" + path
}

// dgParentOf returns an absolute path without its last element.
func dgParentOf(path string) string {
	end := len(path) - 1
	for end > 0 && path[end] != '/' {
		end--
	}
	return path[:max(end, 1)]
}

// dgTopOf returns the first element of an absolute path.
func dgTopOf(path string) string {
	for stringslite.HasPrefix(path, "/") {
		path = path[1:]
	}
	top, _, _ := stringslite.Cut(path, "/")
	return "/" + top
}

// dgHashes has the hashes of this machine's executables. Its lock is held while one is read, so that happens once.
var dgHashes struct {
	sync.Mutex
	byPath map[string]dgHashedFile
}

type dgHashedFile struct {
	stamp syscall.DGStamp
	hash  uint64
}

// dgHashOfProgram finds a program on this machine as a shell would. It returns 0 if it cannot read one.
func dgHashOfProgram(name, dir string, env []string) uint64 {
	path := dgFindProgram(name, dir, env)
	stamp := syscall.DGStampOf(path)
	if !stamp.IsRegular() {
		return 0
	}

	dgHashes.Lock()
	defer dgHashes.Unlock()
	if dgHashes.byPath == nil {
		dgHashes.byPath = map[string]dgHashedFile{}
	}
	if dgHashes.byPath[path].stamp != stamp {
		dgHashes.byPath[path] = dgHashedFile{stamp, dgHashOfFile(path)}
	}
	return dgHashes.byPath[path].hash
}

func dgFindProgram(name, dir string, env []string) (path string) {
	candidates := []string{name}
	if stringslite.IndexByte(name, '/') < 0 {
		folders := "/usr/local/bin:/usr/bin:/bin"
		for _, entry := range env {
			if value, found := stringslite.CutPrefix(entry, "PATH="); found {
				folders = value
			}
		}

		candidates = nil
		for more := true; more; {
			var folder string
			folder, folders, more = stringslite.Cut(folders, ":")
			candidates = append(candidates, dgJoin(dir, folder)+"/"+name)
		}
	}

	for _, candidate := range candidates {
		if path = dgJoin(dir, candidate); syscall.DGRightsHere(path, syscall.DGMayExecute) != 0 && syscall.DGStampOf(path).IsRegular() {
			return path
		}
	}
	return ""
}

// dgHashOfFile uses Go's hash, which is the same in all processes of a run.
func dgHashOfFile(path string) (hash uint64) {
	fd, err := syscall.DGOpenHere(path, syscall.O_RDONLY)
	if err != nil {
		return 0
	}
	f := newFile(fd, path, kindNoPoll, false)
	defer f.Close()

	block := make([]byte, 256<<10)
	for offset := int64(0); ; offset += int64(len(block)) {
		n, _ := f.ReadAt(block, offset)
		if hash = runtime.DGHashBytes(block[:n], hash); n < len(block) {
			return hash | 1
		}
	}
}
