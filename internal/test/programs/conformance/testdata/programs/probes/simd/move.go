//go:build goexperiment.simd

package main

import "simd/archsimd"

func move(to, from *[16]uint8) { archsimd.LoadUint8x16Array(from).StoreArray(to) }
