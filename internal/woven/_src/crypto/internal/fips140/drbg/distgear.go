package drbg

import "runtime"

func dgOnlyThisProcess(function string) { runtime.DGOnlyThisProcess(function) }
