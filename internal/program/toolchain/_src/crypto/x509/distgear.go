package x509

import "internal/distgear/member"

func dgOnlyThisProcess(function string) { member.OnlyThisProcess(function) }
