package main

import "unsafe"

func fill(b []byte)
func fillAndReturn(b []byte) [8]int
func fillCapacity(b []byte)
func fillRow(first *[8]byte, size int)
func fillAt(address uintptr, size int)
func fillInterface(job any)
func fillLast(list *link)
func setNamed(value byte)
func fillWords(pattern, b []byte)
func fillBeyond(b, rounds []byte)
func fillBackwards(b []byte, size int)
func fillMisnamed(out_len *byte, offset int, rounds []byte)

//go:noescape
func fillOrder(o *order)

//go:noescape
func fillUntyped(order unsafe.Pointer)

//go:noescape
func fillEach(parts [][]byte)

//go:noescape
func fillHidden(h *hidden)
