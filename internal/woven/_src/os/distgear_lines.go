package os

import "internal/distgear/member"

func init() { member.TargetOfLines = dgTargetOfLines }

func dgTargetOfLines(writer any) member.LineTarget {
	f, isFile := writer.(*File)
	if !isFile || f == nil || f.file == nil {
		return member.LineTarget{}
	}
	return f.pfd.DGTargetOfLines(f.dgIsStandard())
}
