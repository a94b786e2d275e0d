package witness

import "regexp"

// joinRemedy matches the line with which a copy reports start-up code that has changed the state after the join.
// copies/late_start.go prints it.
var joinRemedy = regexp.MustCompile("(?m)^distgear: .*set `join: (after [^\\s`:]+)` in distgear\\.yaml")

// JoinRemedy returns the value of the setting join that a copy's standard error asks for, such as "after main.load", or
// "" if it asks for none. Of several it returns the last, which is the latest moment.
func JoinRemedy(log string) string {
	matches := joinRemedy.FindAllStringSubmatch(log, -1)
	if len(matches) == 0 {
		return ""
	}
	return matches[len(matches)-1][1]
}

// LateStart begins each such line, including one that has no function to name as the remedy.
const LateStart = "distgear: start-up changes the state"

// unmadeRoot matches the line with which a copy says why it has not joined: see whyNotJoined in copies/lifecycle.go.
var unmadeRoot = regexp.MustCompile(`(?m)^distgear: this copy has not joined .*: the (?:program has not made the root (\S+)$|root (\S+) is nil)`)

// UnmadeRoot returns the root for which a copy's standard error says that it waits, or "".
func UnmadeRoot(log string) string {
	if match := unmadeRoot.FindStringSubmatch(log); match != nil {
		return match[1] + match[2]
	}
	return ""
}
