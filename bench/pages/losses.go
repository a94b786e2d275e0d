package main

import (
	"fmt"
	"strings"
)

// A sectionScore sums up the comparisons with rivals in one section of a page.
type sectionScore struct {
	title            string
	compared, losses int

	worst            comparison
	worstWhat, rival string
}

// ratio returns the last cell of a line, and counts the comparison for the current section.
func (p *page) ratio(what, rival string, quotient float64, unit string) (string, error) {
	c, err := compare(quotient, unit)
	if len(p.sections) == 0 || c.factor == 0 {
		return c.text, err
	}

	s := &p.sections[len(p.sections)-1]
	s.compared++
	if c.worse {
		s.losses++
	}
	if c.worse && c.factor > s.worst.factor {
		s.worst, s.worstWhat, s.rival = c, what, rival
	}
	return c.text, err
}

// summarizeLosses returns a line of a table for each section in which DistGear loses a comparison.
func summarizeLosses(sections []sectionScore) string {
	var lines []string
	for _, s := range sections {
		if s.losses == 0 {
			continue
		}
		anchor := strings.NewReplacer(" ", "-", ",", "").Replace(strings.ToLower(s.title))
		lines = append(lines, tableLine("["+s.title+"](#"+anchor+")", fmt.Sprintf("%d of %d", s.losses, s.compared),
			s.worstWhat, s.worst.text+" than "+s.rival))
	}
	return strings.Join(lines, "\n")
}
