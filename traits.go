package distgear

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/distgear/distgear/internal/base/codec"
	"github.com/distgear/distgear/internal/base/userjson"
	"github.com/distgear/distgear/internal/machine/runlog"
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
			if program == unnamedProgram {
				traits.Program = fileOf(function)
			}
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

// unnamedProgram is the import path of every program that was built from a list of files, as by `go run main.go`.
const unnamedProgram = "command-line-arguments"

// fileOf returns the name of a function's source file, with the last element of its directory.
func fileOf(function any) string {
	f := runtime.FuncForPC(reflect.ValueOf(function).Pointer())
	if f == nil { // the handler is invalid
		return ""
	}
	file, _ := f.FileLine(f.Entry())
	return path.Join(path.Base(path.Dir(file)), path.Base(file))
}

// packageOf returns the import path of a function's package. It returns "" for package main, which every program has.
func packageOf(function any) string {
	name, _, _ := strings.Cut(runtime.FuncForPC(reflect.ValueOf(function).Pointer()).Name(), "[")
	directory := strings.LastIndex(name, "/") + 1
	base, _, _ := strings.Cut(name[directory:], ".")
	if imported := name[:directory] + base; imported != "main" {
		return imported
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
	isHidden := func(kind string) bool { return members.IsTraits(kind) || kind == membership.KindOrdinaryEvents }
	if !slices.ContainsFunc(kinds, isHidden) {
		return kinds
	}
	return slices.DeleteFunc(slices.Clone(kinds), isHidden)
}

// nameClaims are the kinds with the traits of a node's handlers, and of the actions of its workers.
type nameClaims struct {
	asking   atomic.Int32 // calls of claimNames that wait for the hub
	unjudged atomic.Int32 // claims that the hub has not accepted, although their handlers were added

	mu    sync.Mutex
	kinds []string // once for each claim
}

// hasNew reports whether the node has claims that no hub has accepted.
func (c *nameClaims) hasNew() bool { return c.asking.Load()+c.unjudged.Load() > 0 }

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

// hasSpaceFor reports whether the node can announce handlers with their traits, beside all that it announces now.
func (n *Node) hasSpaceFor(hs []Handler, traits []string) bool {
	kinds := n.offeredKinds()
	for _, h := range hs {
		e, isEvent := h.(durableEvent)
		for _, kind := range nodeapi.KindsOf(h) {
			kinds = append(kinds, kind)
			if isEvent && e.durable() {
				kinds = append(kinds, durableKindPrefix+kind)
			} else if !isEvent && limitsOf(h) != nil {
				kinds = append(kinds, runlog.LimitedPrefix+kind)
			}
		}
	}
	_, fits := members.WithTraits(kinds, traits)
	return fits
}

// claimNames announces the traits of handlers before the node offers them. It returns ErrRefused if another node has
// an unrelated handler under one of their names. While the node joins, its request has the traits. If the hub does not
// respond, the node takes no work until it has: see mayTakeWork.
func (n *Node) claimNames(prefix string, hs []Handler) (release func(), err error) {
	if n.cfg.isAlone() && n.cfg.Dir == "" {
		return releaseNothing, nil
	}

	kinds := traitKinds(prefix, hs)
	if !n.hasSpaceFor(hs, kinds) {
		return nil, fmt.Errorf("%w: this node has more handlers than the hub can compare with those of other nodes: "+
			"spread them over several nodes, shorten their names, or add `SharesName: true` to some", ErrInvalid)
	}

	n.claims.asking.Add(1)
	defer n.claims.asking.Add(-1)
	n.claims.add(kinds)
	release = sync.OnceFunc(func() { n.claims.remove(kinds) })

	s := n.session.Load()
	if len(kinds) == 0 || s == nil {
		return release, nil
	}

	ctx, cancel := context.WithTimeout(context.Background(), announceTimeout)
	defer cancel()
	if !s.Valid(time.Now()) {
		cancel()
	}

	refused, err := judgeClaims(ctx, s, kinds)
	switch {
	case refused != nil:
		release()
		n.announceKinds() // the hub may have refused other changes together with these
		return nil, fmt.Errorf("%w: %w", ErrRefused, refused)
	case err != nil && !errors.Is(err, membership.ErrClosed):
		n.claims.unjudged.Add(1)
		n.durableRuns.Background(func(ctx context.Context) { n.judgeClaimsLate(ctx, s, kinds) })
	}
	return release, nil
}

// judgeClaims announces the node's kinds until the hub has accepted them, or has refused one of the given ones.
func judgeClaims(ctx context.Context, s *membership.Session, kinds []string) (*membership.RefusedError, error) {
	for {
		err := s.SetKinds(ctx)
		refused, ok := errors.AsType[*membership.RefusedError](err)
		switch {
		case !ok:
			return nil, err
		case !strings.Contains(refused.Reason, members.StrangerText): // announceKinds reports it
			return nil, nil
		case slices.ContainsFunc(kinds, func(kind string) bool { return members.IsRefusalOf(refused.Reason, kind) }):
			return refused, nil
		}
		// The hub has refused the claim of another call, which then withdraws it or leaves.
	}
}

// judgeClaimsLate is judgeClaims for handlers that were added without the hub's response.
func (n *Node) judgeClaimsLate(ctx context.Context, s *membership.Session, kinds []string) {
	switch refused, err := judgeClaims(ctx, s, kinds); {
	case refused != nil:
		n.leaveAsStranger(refused.Reason)
	case err == nil && !n.draining.Load(): // a draining node announces no traits
		n.claims.unjudged.Add(-1)
		n.offerToLedger()
	}
}

// mayTakeWork reports whether the node has a session in which the hub has accepted all its handlers. The ledger does
// not know of either, and leases runs and tasks to any node that offers their names.
func (n *Node) mayTakeWork() bool {
	s := n.session.Load()
	return s == nil || s.Valid(time.Now()) && n.claims.unjudged.Load() == 0
}

// leaveAsStranger implements membership.Config.OnStranger. A node that merely stayed outside the membership would
// still get leases from the ledger, and would delay their work.
func (n *Node) leaveAsStranger(reason string) {
	n.claims.unjudged.Add(1) // the hub admits the node again while it drains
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
