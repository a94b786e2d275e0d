package member

// This file acts on what the compiler has found that no barrier can watch.

import (
	"internal/distgear/image"
	"internal/stringslite"
	"runtime"
)

// A confinement has the reasons why goroutines stay at home. The first reason of each kind is kept for good.
type confinement struct {
	reason  string // why no goroutine of the program may travel and no map be paged, or ""
	wasSaid bool

	// hiddenOpener names a function like syscall.Open that the program uses as a value, or is "". The compiler
	// cannot tell which calls lead there, so any running goroutine may have the number of a descriptor.
	hiddenOpener string

	firstKept string // explains the first go statement whose goroutines were kept at home
}

var homebound confinement

// readUnseen reads the start of a package's references. The variables are known by now.
func (c *confinement) readUnseen(p *runtime.DGPackage) {
	references := p.References()
	for i, r := range references {
		switch {
		case r.Kind == runtime.DGReferenceFrom:
			return
		case runtime.DGDropped(r.Address):
		case r.Kind == runtime.DGReferenceUnseen && c.reason == "":
			c.reason = references[i+1].Text() + ", which DistGear cannot watch"
		case r.Kind == runtime.DGReferenceFunction && p.IsOfProgram() && stringslite.HasPrefix(references[i+1].Text(), "syscall."):
			if c.hiddenOpener == "" && mayTakeDescriptor(uintptr(r.Address)) {
				c.hiddenOpener = runtime.FuncForPC(uintptr(r.Address)).Name()
			}
		case r.Kind == runtime.DGReferenceNamedByAssembly:
			if v := image.VariableAt(r.Address); v != nil {
				v.NamedByAssembly = true
				runtime.DGKeepHot(v.Address, v.Size)
			}
		}
	}
}

// holds reports whether the program must stay at home. The user has asked for several
// processes, and so is told also without the mode that explains.
func (c *confinement) holds() bool {
	if c.reason != "" && !c.wasSaid && len(peers.ready) > 0 {
		c.wasSaid = true
		runtime.DGWriteMessage([]byte("distgear: every goroutine stays at home: " + c.reason + "\n"))
	}
	return c.reason != ""
}

// StaysHomebound is homebound.holds for the judge, which must not force such a program to travel.
func StaysHomebound() bool {
	lock()
	defer unlock()
	return homebound.holds()
}

// OnlyThisProcess precedes a function of the standard library whose setting is meant for the whole
// program, and reaches only the calling process. Once goroutines have travelled, it is too late to
// keep them at home.
func (upperHalf) OnlyThisProcess(function string) {
	lock()
	defer unlock()
	if !role.sharesSurroundings() {
		return // each copy makes its own settings
	}
	if table.hasVariables || inMember {
		fail(image.DescribeCaller() + " calls " + function + " after goroutines have migrated; call it before the first go statement")
	}
	homebound.keepProgram("the program calls " + function + ", which holds for one process only")
}

// HashesAddress keeps the program at home if it can. Later, only the address of a shared object can
// give another hash than in another process.
func (upperHalf) HashesAddress(ofSharedObject bool) {
	runtime.DGSetKnowsAddresses(true)
	lock()
	defer unlock()

	switch {
	case atHome && len(peers.ready) == 0:
	case atHome && !table.hasVariables:
		homebound.keepProgram(describeHashing())
	case ofSharedObject:
		fail(describeHashing() + "; use a key without pointers, or one of Go's own maps")
	}
}

func describeHashing() string {
	return image.DescribeCaller() + " hashes the address of an object, which differs between processes"
}

func (c *confinement) keepProgram(reason string) {
	if c.reason == "" {
		c.reason = reason
	}
	for _, s := range sites {
		s.AtHome = true // for the goroutines that wait to be placed
	}
}
