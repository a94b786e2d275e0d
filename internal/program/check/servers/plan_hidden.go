package servers

// This file proposes the entries of hidden. They change only what views show, so no other choice depends on them.

import (
	"go/types"
	"slices"
	"strings"

	"github.com/distgear/distgear/internal/program/check/source"
)

// listHidden lists the stored roots and fields that seem to hold secrets.
func (p *planner) listHidden() {
	c := p.checker()
	for _, v := range c.storedVariables() {
		name, part := p.nameOf(v), c.state.parts[v]
		if part != nil {
			name = part.name
		}

		isStored := part == nil || !part.isSetting || p.generated[v] != nil
		reason := p.reasonToHide(v)
		if pkg := p.PackageOf(v); !isStored || pkg == nil || pkg.Standard || reason == "" {
			continue
		}
		isNew := !slices.ContainsFunc(p.Hidden, func(c Choice) bool { return c.Name == name })
		if isNew && p.checkNames(Copies{Roots: p.Copies().Roots, Hidden: []string{name}}) == nil {
			p.Hidden = append(p.Hidden, Choice{name, reason})
		}
	}
}

// reasonToHide returns why v seems to hold a secret, or "". A key is often just called key, so its type or origin decides.
func (p *planner) reasonToHide(v *types.Var) string {
	switch {
	case holdsPrivateKey(v.Type()):
		return "a private key"
	case !holdsText(v.Type()):
		return ""
	case nameOfSecretValue.fits(v.Name()):
		return "a secret" + guessedFrom(v.Name())
	case p.generated[v] != nil:
		return "start-up draws it at random, so it may be a key"
	}
	return ""
}

// holdsPrivateKey reports whether a type is a private key, or a collection of such keys.
func holdsPrivateKey(t types.Type) bool {
	isKey := func(t types.Type) bool {
		return strings.HasSuffix(typeName(t), ".PrivateKey") || typeName(t) == "crypto/tls.Certificate"
	}
	return isKey(t) || isKey(elementType(t)) // an ed25519.PrivateKey is itself a slice
}

// holdsText reports whether a type is a text, bytes, or a collection with texts. The tokens of a rate limiter are numbers.
func holdsText(t types.Type) bool {
	isText := func(t types.Type) bool {
		basic, ok := source.Pointee(t).Underlying().(*types.Basic)
		return ok && (basic.Info()&types.IsString != 0 || basic.Kind() == types.Byte)
	}
	if m, ok := t.Underlying().(*types.Map); ok && isText(m.Key()) {
		return true
	}
	return isText(elementType(t))
}
