package distgear

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/net/membership"
	"github.com/distgear/distgear/internal/net/membership/members"
	"github.com/distgear/distgear/internal/node/nodeapi"
)

// This file has the node's part in keeping unrelated handlers from sharing a name. Package members has the rule.

// describedHandler is an Action or Event of any type, or a handler that embeds one.
type describedHandler interface {
	describe() (function any, input, result reflect.Type, sharesName bool)
}

func (a *Action[In, Out]) describe() (function any, input, result reflect.Type, sharesName bool) {
	return a.Do, reflect.TypeFor[In](), reflect.TypeFor[Out](), a.SharesName
}

func (e *Event[In, Out]) describe() (function any, input, result reflect.Type, sharesName bool) {
	return e.On, reflect.TypeFor[In](), reflect.TypeFor[Out](), e.SharesName
}

// traitKinds returns the kinds that announce the traits of handlers. prefix precedes their names.
func traitKinds(prefix string, hs []Handler) (kinds []string) {
	var program string
	if info, ok := debug.ReadBuildInfo(); ok {
		program = info.Path
	}

	for _, h := range hs {
		traits := members.Traits{Program: program}
		if d, ok := h.(describedHandler); ok {
			function, input, result, sharesName := d.describe()
			traits.Package, traits.Result = packageOf(function), resultTrait(result)
			traits.Type, traits.Shape = inputTraits(input)
			if sharesName { // unknown traits differ from none
				traits = members.Traits{}
			}
		}

		for _, kind := range nodeapi.KindsOf(h) {
			if !isHubEvent(kind) {
				kinds = append(kinds, traits.Kind(prefix+kind))
			}
		}
	}
	return kinds
}

// packageOf returns the import path of a function's package. It returns "" for package main, which every program has.
func packageOf(function any) string {
	name, _, _ := strings.Cut(runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name(), "[")
	directory := strings.LastIndex(name, "/") + 1
	base, _, _ := strings.Cut(name[directory:], ".")
	if path := name[:directory] + base; path != "main" {
		return path
	}
	return ""
}

// inputTraits returns members.Traits.Type and Shape.
func inputTraits(t reflect.Type) (name, shape string) {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}

	switch {
	case t.Kind() == reflect.Interface, userjson.Unmarshals(reflect.PointerTo(t)): // it may take any value
		return "", ""
	case codec.IsObject(t):
		var fields []string
		for _, f := range userjson.FieldsInOrder(t) {
			fields = append(fields, strings.ToLower(f.Name))
		}
		slices.Sort(fields)
		shape = fmt.Sprint(fields)
	default:
		shape = t.Kind().String()
	}

	if t.PkgPath() != "" {
		name, _, _ = strings.Cut(t.Name(), "[")
	}
	return name, shape
}

// resultTrait returns members.Traits.Result. A release may well give a result to a handler that had none.
func resultTrait(t reflect.Type) string {
	switch _, shape := inputTraits(t); {
	case shape == "[]":
		return ""
	case strings.HasPrefix(shape, "["), shape == "map":
		return "object"
	case strings.Contains(shape, "int"), strings.HasPrefix(shape, "float"):
		return "number"
	case shape == "array":
		return "slice"
	default:
		return shape
	}
}

// withoutTraits returns the kinds of a member as users see them.
func withoutTraits(kinds []string) []string {
	if !slices.ContainsFunc(kinds, members.IsTraits) {
		return kinds
	}
	return slices.DeleteFunc(slices.Clone(kinds), members.IsTraits)
}

// nameClaims are the kinds with the traits of a node's handlers, and of the actions of its workers.
type nameClaims struct {
	mu    sync.Mutex
	kinds []string // once for each claim
}

func (c *nameClaims) list() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Compact(slices.Sorted(slices.Values(c.kinds)))
}

func (c *nameClaims) add(kinds []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.kinds = append(c.kinds, kinds...)
}

func (c *nameClaims) remove(kinds []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range kinds {
		i := slices.Index(c.kinds, kind)
		c.kinds = slices.Delete(c.kinds, i, i+1)
	}
}

// claimNames announces the traits of handlers before the node offers them. It returns ErrRefused if another node has
// an unrelated handler under one of their names. While the node joins, its request has the traits.
func (n *Node) claimNames(prefix string, hs []Handler) (release func(), err error) {
	if n.cfg.isAlone() {
		return releaseNothing, nil
	}

	kinds := traitKinds(prefix, hs)
	n.claims.add(kinds)
	release = sync.OnceFunc(func() { n.claims.remove(kinds) })

	s := n.session.Load()
	if len(kinds) == 0 || s == nil || !s.Valid(time.Now()) {
		return release, nil
	}

	// The hub may also refuse the claim of another call, which then withdraws it.
	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	for {
		refused, ok := errors.AsType[*membership.RefusedError](s.SetKinds(ctx))
		if !ok || !strings.Contains(refused.Reason, members.StrangerText) {
			return release, nil
		}
		if slices.ContainsFunc(kinds, func(kind string) bool { return members.IsRefusalOf(refused.Reason, kind) }) {
			release()
			n.announceKinds() // the hub may have refused other changes together with these
			return nil, fmt.Errorf("%w: %w", ErrRefused, refused)
		}
	}
}

// leaveAsStranger implements membership.Config.OnStranger. A node that merely stayed outside the membership would
// still get durable work from the ledger.
func (n *Node) leaveAsStranger(reason string) {
	n.cfg.Logger.Error("this node leaves, because the hub does not admit it again", "reason", reason)
	go func() { // Leave waits for all other goroutines of the node, and Done reports its end
		ctx, cancel := context.WithTimeout(context.Background(), hubTimeout)
		defer cancel()
		if err := n.Leave(ctx); err != nil {
			n.cfg.Logger.Error("this node has not left in order", "err", err)
		}
	}()
}

// claimActions implements nodeapi.Execution.ClaimActions.
func (n *Node) claimActions(executor string, actions map[string]any) (release func(), err error) {
	var hs []Handler
	for _, a := range actions {
		hs = append(hs, a.(Handler)) //nolint:forcetypeassert // checkAction saw it
	}
	return n.claimNames(executor+"/", hs)
}
