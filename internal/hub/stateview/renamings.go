package stateview

// This file lets renamed fields and roots answer to their new names. The state keeps their first ones.

import (
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/woven/catalogue"
)

// renamings returns those of all builds, the newest first.
func (r *reader) renamings() []catalogue.Rules {
	if r.allRenamings == nil {
		r.allRenamings = append([]catalogue.Rules{}, r.catalogue.Renamings()...)
	}
	return r.allRenamings
}

// isRoot goes by the package in the name.
func (m member) isRoot() bool { return strings.Contains(m.name, ".") }

// nameIn returns what a build calls a root or a field.
func (m member) nameIn(rules *catalogue.Rules) string {
	if m.isRoot() {
		return rules.NameInBuild(m.name)
	}
	if n := m.value.Node; n != nil && n.Parent != nil {
		return rules.FieldInBuild(n.Parent.Type.Name, m.name)
	}
	return m.name
}

// names returns all that a member answers to. The first is the stored one.
func (m member) names() []string {
	names := []string{m.name}
	if m.value.exists() {
		for _, rules := range m.value.renamings() {
			if name := m.nameIn(&rules); !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// newName returns the name in the newest build, unless the state has another of the siblings under that.
func (m member) newName(siblings []member) string {
	if !m.value.exists() || len(m.value.renamings()) == 0 {
		return m.name
	}
	name := m.nameIn(&m.value.renamings()[0])
	if slices.ContainsFunc(siblings, func(s member) bool { return s.name == name }) {
		return m.name
	}
	return name
}

// shownName returns the name of a member in a result, and notes a new one.
func (e *encoder) shownName(m member, siblings []member) string {
	name := m.newName(siblings)
	if name == m.name {
		return name
	}

	stored := m.name
	if !m.isRoot() {
		stored = m.value.Node.FullName()
	}
	if e.renamed == nil {
		e.renamed = map[string]string{}
	}
	if e.renamed[stored] = name; e.usesNewNames {
		return name
	}
	return m.name
}
