package sshconn

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var (
	// rangePattern matches the first range of an entry. Brackets at the start of a host enclose an address instead.
	rangePattern = regexp.MustCompile(`^([^\[\]]*[^\[\]@/])\[([^\[\]]*)\](.*)$`)

	numbersPattern = regexp.MustCompile(`^(\d{1,9})(?:\s*[-:]\s*(\d{1,9}))?$`)
	lettersPattern = regexp.MustCompile(`^([a-z])[-:]([a-z])$`)
)

// expandRanges returns the names for which an entry stands, as Slurm, pdsh and Ansible write them: node[1-3,7],
// node[01:16], rack[a-c]n[1-2]. The caller checks the names.
func expandRanges(entry string) (names []string, err error) {
	match := rangePattern.FindStringSubmatch(entry)
	if match == nil {
		return []string{entry}, nil
	}
	before, after := match[1], match[3]

	for part := range strings.SplitSeq(match[2], ",") {
		values, err := listRange(strings.TrimSpace(part))
		if err != nil {
			return nil, fmt.Errorf("%.300q: %w", entry, err)
		}

		for _, value := range values {
			more, err := expandRanges(before + value + after)
			if err != nil {
				return nil, err
			}
			if names = append(names, more...); len(names) > MaxHosts {
				return nil, errTooManyHosts
			}
		}
	}
	return names, nil
}

// listRange returns the values of one number, or of a range of numbers or letters.
func listRange(text string) (values []string, err error) {
	if ends := lettersPattern.FindStringSubmatch(text); ends != nil {
		for letter := ends[1][0]; letter <= ends[2][0]; letter++ {
			values = append(values, string(rune(letter)))
		}
	} else if ends := numbersPattern.FindStringSubmatch(text); ends != nil {
		first, _ := strconv.Atoi(ends[1]) // the pattern has checked both
		last, _ := strconv.Atoi(cmp.Or(ends[2], ends[1]))
		if last-first >= MaxHosts {
			return nil, errTooManyHosts
		}
		for n := first; n <= last; n++ {
			values = append(values, fmt.Sprintf("%0*d", len(ends[1]), n)) // 08-10 keeps its zeros
		}
	}

	if len(values) == 0 {
		return nil, fmt.Errorf("%.100q is not an ascending range: want one such as 1-3, 01-16 or a-c", text)
	}
	return values, nil
}
