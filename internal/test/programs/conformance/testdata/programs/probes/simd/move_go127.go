//go:build goexperiment.simd && go1.27

package main

import "simd/archsimd"

func move(to, from *[16]uint8) { archsimd.LoadUint8x16Array(from).StoreArray(to) }
