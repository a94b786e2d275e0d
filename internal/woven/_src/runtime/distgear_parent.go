package runtime

// This file finds out whether the launcher of this process has been killed.

import (
	"internal/bytealg"
	"unsafe"
)

// DGParentIsExiting reports whether the system is taking down the parent of this process. It closes the parent's
// sockets first, and only then kills the children that have asked for that.
func DGParentIsExiting() bool {
	const (
		parentField = 1 // of /proc/PID/stat, after the command's name
		flagsField  = 6
		exiting     = 4 // PF_EXITING
	)

	parent := dgStatField("self", parentField)
	flags := 0
	for _, digit := range []byte(dgStatField(parent, flagsField)) {
		flags = 10*flags + int(digit-'0')
	}
	return flags&exiting != 0
}

// dgStatField returns one of the first fields of /proc/PID/stat after the command's name, or "" if it cannot.
func dgStatField(process string, field int) string {
	fd := open(unsafe.StringData("/proc/"+process+"/stat\x00"), _O_RDONLY|_O_CLOEXEC, 0)
	if fd < 0 {
		return ""
	}
	var text [256]byte
	length := max(read(fd, noescape(unsafe.Pointer(&text)), int32(len(text))), 0)
	closefd(fd)

	// The name is in parentheses, and may itself contain any character.
	rest := text[min(bytealg.LastIndexByte(text[:length], ')')+len(") "), int(length)):length]
	for ; ; field-- {
		end := bytealg.IndexByte(rest, ' ')
		if end < 0 {
			return ""
		}
		if field == 0 {
			return string(rest[:end])
		}
		rest = rest[end+1:]
	}
}
