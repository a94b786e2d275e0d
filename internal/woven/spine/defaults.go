package spine

// This file has the defaults. They go by what a field holds, because servers keep their stores behind
// interfaces and in containers of other modules as often as in maps of their own.

import "github.com/distgear/distgear/internal/woven/resources"

// reasonToOwn says what a field is if each copy is to have its own, and is otherwise empty.
func reasonToOwn(f Field) string {
	t := f.Type.target()
	if t.Kind == Interface || t.Kind == Any {
		if f.Dynamic == nil || !f.Dynamic.isStore() {
			return "an interface that holds no store"
		}
		t = f.Dynamic.target()
	}

	switch {
	case t.Kind == Func:
		return "a function"
	case t.Kind == Chan:
		return "a channel"
	case f.Type.isOfC():
		return "a pointer to a type of C, or a cgo.Handle"
	case t.isResource():
		return "a " + t.PackageName + "." + t.Name
	case t.holdsHandlers():
		return "a collection of functions or connections"
	case t.Kind == Struct && t.Origin == Dependency && t.leadsTo((*Type).isMachinery):
		return "a " + t.PackageName + "." + t.Name + ", which is not a plain container"
	}
	return ""
}

// ReasonAgainstRoot says what the type is if no root may have it, and is otherwise empty.
func (t *Type) ReasonAgainstRoot() string {
	if t = t.target(); t.Kind == Func || t.isResource() && t.Package != "sync" {
		return reasonToOwn(Field{Type: t})
	}
	return ""
}

// IsOwnByType reports whether a value works in one process only, whatever field holds it.
func (t *Type) IsOwnByType() bool {
	return t.target().Kind != Interface && t.target().Kind != Any && reasonToOwn(Field{Type: t}) != ""
}

// IsPartOfFramework reports whether the type is, or points to, a framework's struct that leads to locks or channels. Its
// servers and streams do, and its descriptions of a request do not.
func (t *Type) IsPartOfFramework() bool {
	t = t.target()
	return t.Kind == Struct && resources.IsFramework(t.Package) && t.leadsTo(func(t *Type) bool { return t.IsLock() || t.Kind == Chan })
}

// IsResource reports whether the type is, or points to, a struct of the standard library that is more than a value.
func (t *Type) IsResource() bool { return t.target().isResource() }

func (f Field) actual() *Type {
	if f.Dynamic != nil {
		return f.Dynamic
	}
	return f.Type
}

// target looks through pointers and arrays. A pointer type may point to itself, so it gives up in the end.
func (t *Type) target() *Type {
	for depth := 0; depth < 16 && (t.Kind == Pointer || t.Kind == Array); depth++ {
		t = t.Elem
	}
	return t
}

func (t *Type) isCollection() bool { return t.Kind == Map || t.Kind == Slice || t.Kind == Chan }

// IsLock reports whether the type is sync.Mutex or sync.RWMutex.
func (t *Type) IsLock() bool {
	return t.Package == "sync" && (t.Name == "Mutex" || t.Name == "RWMutex")
}

func (t *Type) isSyncMap() bool { return t.Package == "sync" && t.Name == "Map" }

// isResource reports whether the type is a struct of the standard library that is more than a value.
func (t *Type) isResource() bool {
	if t.Kind != Struct || t.Origin != Library {
		return false
	}
	entry := t.asField()
	return entry != resources.Value && entry != resources.Key
}

// PrefixOfC begins the names that cgo gives to the types of C.
const PrefixOfC = "_Ctype_"

// isOfC reports whether the values of the type mean something only to the C code of one process.
func (t *Type) isOfC() bool {
	name := t.target().Name
	return t.Kind == Pointer && name[:min(len(name), len(PrefixOfC))] == PrefixOfC || t.Package == "runtime/cgo" && t.Name == "Handle"
}

// isKeyOfService reports whether the type is a key or certificate that is shared as a field, and yet shows that the
// struct around it is a client or a server.
func (t *Type) isKeyOfService() bool { return t.asField() == resources.Key }

// asField returns the type's entry in the table of resources.
func (t *Type) asField() resources.Field {
	if entry := resources.OfType(t.Package + "." + t.Name).Field; entry != 0 || t.Kind != Struct {
		return entry
	}
	return resources.OfPackage(t.Package).Field
}

// holdsHandlers reports whether the type is a collection of things that work in one process only.
func (t *Type) holdsHandlers() bool {
	for depth := 0; depth < 4 && (t.Kind == Map || t.Kind == Slice); depth++ {
		if t.Elem.target().isHandler() || t.Kind == Map && t.Key.target().isHandler() {
			return true
		}
		t = t.Elem
	}
	return false
}

func (t *Type) isHandler() bool {
	return t.asField() == resources.Handler || t.Kind == Func || t.Name == "Conn" && t.Origin != Program
}

// isMachinery tells the clients, routers, loggers and metrics of other modules from their containers.
func (t *Type) isMachinery() bool {
	return t.Kind == Interface || t.isResource() && t.Package != "sync" || t.isKeyOfService() || t.holdsHandlers() || t.isOfC()
}

// isStore reports whether a value in an interface keeps state: it has a lock and a collection.
func (t *Type) isStore() bool {
	return t.Kind == Pointer && t.Elem.Kind == Struct && t.Elem.Origin != Library &&
		t.leadsTo(func(t *Type) bool { return t.IsLock() || t.isSyncMap() }) &&
		t.leadsTo(func(t *Type) bool { return t.Kind == Map || t.Kind == Slice && t.Elem.Name != "uint8" || t.isSyncMap() })
}

// keepsState reports whether the type is a lock, or a struct with one among its own fields.
func (t *Type) keepsState() bool {
	for _, f := range t.Fields {
		if part := f.Type.target(); t.Origin != Library && (part.IsLock() || part.isSyncMap()) {
			return true
		}
	}
	return t.IsLock() || t.isSyncMap()
}

// isService reports whether a struct has a lock or a resource among its own fields.
func (t *Type) isService() bool {
	for _, f := range t.Fields {
		if part := f.Type.target(); part.IsLock() || part.isResource() || part.isKeyOfService() {
			return true
		}
	}
	return false
}

func (t *Type) pointsToItself() bool {
	for _, f := range t.Fields {
		if f.Type.target() == t {
			return true
		}
	}
	return false
}

// leadsTo reports whether the type or any part of it is wanted. It does not look into the standard library.
func (t *Type) leadsTo(wanted func(*Type) bool) bool {
	seen := map[*Type]bool{nil: true}
	for pending := []*Type{t}; len(pending) > 0; pending = pending[1:] {
		next := pending[0]
		if seen[next] {
			continue
		}
		seen[next] = true
		if wanted(next) {
			return true
		}

		if next.Origin != Library {
			pending = append(pending, next.Key, next.Elem)
			for _, f := range next.Fields {
				pending = append(pending, f.actual())
			}
		}
	}
	return false
}
