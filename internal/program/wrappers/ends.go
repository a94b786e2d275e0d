package wrappers

// This file passes the stats handlers of a gRPC server through net/distgear_ends.go of the woven standard library.

import (
	"go/ast"
	"slices"

	"github.com/distgear/distgear/internal/program/roots"
	"github.com/distgear/distgear/internal/woven/resources"
)

const (
	grpcPath  = "google.golang.org/grpc"
	statsPath = grpcPath + "/stats"

	importsOfEnds = `dgends "net"; dgcontext "context"; dgstats "` + statsPath + `"`

	// codeOfEnds is added to package grpc. It must compile as Go 1.11.
	codeOfEnds = `
var _ = dgends.DGInheritEnds()

type dgStatsHandler struct {
	dgstats.Handler
	ends *dgends.DGEndHandler
}

func dgWatchEnds(h dgstats.Handler) dgstats.Handler {
	ends := dgends.DGAddEndHandler(h, func(ctx dgcontext.Context) { h.HandleConn(ctx, &dgstats.ConnEnd{}) }, dgNewEndDuty)
	if ends == nil {
		return h
	}
	return &dgStatsHandler{h, ends}
}

func dgNewEndDuty(name string, ctx dgcontext.Context) func() {
	return func() {
		const dgName = "` + grpcPath + `.StatsHandler.defer-ConnEnd"
		dgends.DGCallEndHandler(name, ctx)
	}
}

func (h *dgStatsHandler) TagConn(ctx dgcontext.Context, info *dgstats.ConnTagInfo) dgcontext.Context {
	ctx = h.ends.Tag(ctx)
	return h.ends.Begin(ctx, func() dgcontext.Context { return h.Handler.TagConn(ctx, info) })
}

func (h *dgStatsHandler) HandleConn(ctx dgcontext.Context, event dgstats.ConnStats) {
	if _, isEnd := event.(*dgstats.ConnEnd); isEnd {
		h.ends.End(ctx, func() { h.Handler.HandleConn(ctx, event) })
		return
	}
	h.ends.Begin(ctx, func() dgcontext.Context { h.Handler.HandleConn(ctx, event); return ctx })
}`
)

// InheritEnds changes package grpc, if the program has a stats handler that tells the beginning of a connection from its
// end. Other programs stay as they are, because a server that inherits work stores more. overlay is that of Guard.
func InheritEnds(packages []roots.Package, overlay map[string][]byte) error {
	at := slices.IndexFunc(packages, func(p roots.Package) bool { return p.ImportPath == grpcPath })
	if at < 0 {
		return nil
	}
	if isNeeded, err := handlesEnds(packages, overlay); !isNeeded {
		return err
	}

	files, err := parse(packages[at], overlay)
	if err != nil {
		return err
	}
	for _, f := range newLibrary(files).functions {
		if f.Recv == nil && f.Name.Name == "StatsHandler" {
			handler := f.Type.Params.List[0].Names[0].Name
			f.file.insert(f.Body.Lbrace+1, " "+handler+" = dgWatchEnds("+handler+");")
			f.file.append(codeOfEnds)
			overlay[f.file.path] = f.file.rewrite(importsOfEnds)
		}
	}
	return nil
}

// handlesEnds reports whether a package outside the frameworks names one of the two events of a connection.
func handlesEnds(packages []roots.Package, overlay map[string][]byte) (bool, error) {
	for _, p := range packages {
		if !slices.Contains(p.Imports, statsPath) || resources.IsFramework(p.ImportPath) {
			continue
		}
		files, err := parse(p, overlay)
		if err != nil {
			return false, err
		}

		for _, f := range files {
			for n := range ast.Preorder(f.syntax) {
				if name, isName := n.(*ast.Ident); isName && (name.Name == "ConnEnd" || name.Name == "ConnBegin") {
					return true, nil
				}
			}
		}
	}
	return false, nil
}
