package reflect

import "runtime"

// dgDetachResults copies the results of a call that lie in its frame, such as arrays and large
// structs. The frame has a type that this package has made, so nothing in it could travel.
func dgDetachResults(results []Value) {
	if runtime.DGProcess == 0 {
		return
	}
	for i, v := range results {
		if v.flag&flagIndir != 0 && runtime.DGFind(v.ptr).Unknown {
			results[i].ptr = unsafe_New(v.typ())
			typedmemmove(v.typ(), results[i].ptr, v.ptr)
		}
	}
}

// dgBeforeCall announces what may be a raw system call, as the compiler does for the calls that it sees.
func (v Value) dgBeforeCall() {
	if !runtime.DGInMember() || v.flag&flagMethod != 0 {
		return
	}
	if t := v.Type(); t.NumIn() >= 4 && t.NumOut() == 3 && t.Out(2).String() == "syscall.Errno" {
		runtime.DGUpper.Effect()
	}
}
