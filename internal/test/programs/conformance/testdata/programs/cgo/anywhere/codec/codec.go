// Package codec has C of the shapes that codecs have.
package codec

/*
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef struct context context;
extern int report(int);
extern int factor;
context *open_context(int);
int read_context(context *);
int scale(int);
void set_factor(int);
int sum_by_kernel(const unsigned char *, size_t);
void fill(unsigned char *, size_t);
int call_back(int);
int read_number(void);
int print_number(int);
int read_on_thread(void);
*/
import "C"

import (
	"runtime"
	"unsafe"
)

//go:noinline
func Length(text string) int {
	copied := C.CString(text)
	defer C.free(unsafe.Pointer(copied))
	return int(C.strlen(copied))
}

func Scale(n int) int     { return int(C.scale(C.int(n))) }
func SetFactor(n int)     { C.set_factor(C.int(n)) }
func AssignFactor(n int)  { C.factor = C.int(n) }
func CallBack(n int) int  { return int(C.call_back(C.int(n))) }
func Sum(data []byte) int { return int(C.sum_by_kernel((*C.uchar)(&data[0]), C.size_t(len(data)))) }

//go:noinline
func Fill(data []byte) {
	var pinner runtime.Pinner
	pinner.Pin(&data[0])
	defer pinner.Unpin()
	C.fill((*C.uchar)(&data[0]), C.size_t(len(data)))
}

func ReadNumber() int   { return int(C.read_number()) }
func Print(n int) int   { return int(C.print_number(C.int(n))) }
func ReadOnThread() int { return int(C.read_on_thread()) }

// OnReport runs within CallBack.
var OnReport = func() {}

//export report
func report(n C.int) C.int {
	OnReport()
	return n + 1
}

// A Context has a pointer to an incomplete type.
type Context struct{ c *C.context }

func Open(n int) Context    { return Context{C.open_context(C.int(n))} }
func (c Context) Read() int { return int(C.read_context(c.c)) }

// A Text has an ordinary pointer to C's memory.
type Text struct{ c *C.char }

func NewText(text string) Text { return Text{C.CString(text)} }
func (t Text) Read() int       { return int(C.strlen(t.c)) }
