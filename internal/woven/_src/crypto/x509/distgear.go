package x509

import "runtime"

func dgOnlyThisProcess(function string) { runtime.DGOnlyThisProcess(function) }
