package rand

import "internal/distgear/member"

func dgOnlyThisProcess(function string) { member.OnlyThisProcess(function) }
