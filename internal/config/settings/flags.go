package settings

// This file derives flags from the table. It does not import a flag package, since nodes link this package.

import (
	"regexp"
	"strconv"
	"strings"
)

// A FlagValue stores the argument of a setting's flag in a Settings. It implements pflag.Value.
type FlagValue struct {
	binding binding
	into    *Settings
}

// FlagValue returns the value for the setting's flag. Call Fill after parsing the flags, so that they take precedence.
func (s *Setting) FlagValue(into *Settings) FlagValue { return FlagValue{s.value, into} }

// Set parses the flag's argument. A list grows with each use of its flag.
func (v FlagValue) Set(text string) error {
	if v.IsBoolFlag() { // it takes the same words as every other boolean flag
		on, err := strconv.ParseBool(text)
		if err != nil {
			return err
		}
		text = strconv.FormatBool(on)
	}
	return v.binding.setFlag(v.into, text)
}

// String returns the setting's value, or "" if it is not set.
func (v FlagValue) String() string { return v.binding.format(v.into) }

// Type returns the word that stands for the argument in the help.
func (v FlagValue) Type() string { return v.binding.typeName() }

// IsBoolFlag reports whether the flag needs no argument.
func (v FlagValue) IsBoolFlag() bool { return v.Type() == boolType }

// Summary returns the setting's help and default as plain text.
func (s *Setting) Summary() string {
	if s.Default == "" {
		return plainText(s.Help)
	}
	return plainText(s.Help + " (default " + s.Default + ")")
}

// Usage returns the help of the setting's flag.
func (s *Setting) Usage() string { return s.UsageWith(plainText(s.Help), plainText(s.Default)) }

// UsageWith is like Usage, for a command in which the flag has its own meaning or default. It appends
// to help where the value comes from if the flag is absent.
func (s *Setting) UsageWith(help, fallback string) string {
	var sources []string
	if s.Variable != "" {
		sources = append(sources, "$"+s.Variable)
	}
	if s.Key != "" {
		sources = append(sources, s.Key+" in distgear.yaml")
	}
	if fallback != "" {
		sources = append(sources, fallback)
	}

	if last := len(sources) - 1; last > 0 {
		sources[last] = "or " + sources[last]
	}
	return help + " (default " + strings.Join(sources, ", ") + ")"
}

var markdownLink = regexp.MustCompile(`\[([^]]+)\]\([^)]+\)`)

// plainText removes links and the marks of code from Markdown.
func plainText(markdown string) string {
	return strings.ReplaceAll(markdownLink.ReplaceAllString(markdown, "$1"), "`", "")
}
