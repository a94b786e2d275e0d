package check

// This file proposes the entries of hidden. They change only what views show, so no other choice depends on them.

import (
	"go/types"
	"slices"
	"strings"
)

// listHidden lists the stored roots and fields that are named like secrets, and can hold some.
func (p *planner) listHidden() {
	c := p.checker()
	for _, v := range c.storedVariables() {
		name, part := p.nameOf(v), c.state.parts[v]
		if part != nil {
			name = part.name
		}

		isStored := part == nil || !part.isSetting || p.generated[v] != nil
		if pkg := p.packageOf(v); !isStored || pkg == nil || pkg.Standard || !namesSecretValue(v.Name()) || !holdsText(v.Type()) {
			continue
		}
		isNew := !slices.ContainsFunc(p.Hidden, func(c Choice) bool { return c.Name == name })
		if isNew && p.checkNames(Copies{Roots: p.Copies().Roots, Hidden: []string{name}}) == nil {
			p.Hidden = append(p.Hidden, Choice{name, "named like a secret"})
		}
	}
}

// namesSecretValue is stricter about keys than isNameOfSecret, since most of those are the keys of a store.
func namesSecretValue(name string) bool {
	joined := strings.ToLower(strings.ReplaceAll(name, "_", ""))
	isPart := func(part string) bool { return strings.Contains(joined, part) }
	return hasWord(name, "token", "tokens", "pwd", "otp", "totp") || slices.ContainsFunc([]string{
		"password", "passwd", "passphrase", "secret", "credential", "csrf", "xsrf", "apitoken", "sessionid",
		"apikey", "privatekey", "signingkey", "sessionkey", "hmackey", "jwtkey",
	}, isPart)
}

// holdsText reports whether a type is a text, bytes, or a collection with texts. The tokens of a rate limiter are numbers.
func holdsText(t types.Type) bool {
	isText := func(t types.Type) bool {
		basic, ok := pointee(t).Underlying().(*types.Basic)
		return ok && (basic.Info()&types.IsString != 0 || basic.Kind() == types.Byte)
	}
	if m, ok := t.Underlying().(*types.Map); ok && isText(m.Key()) {
		return true
	}
	return isText(elementType(t)) || strings.HasSuffix(typeName(pointee(t)), ".PrivateKey")
}
