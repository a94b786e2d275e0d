package copies

// This file has the functions on texts that only copies need.

func hexadecimal(n uint64) string {
	digit := "0123456789abcdef"[n%16:][:1]
	if n < 16 {
		return digit
	}
	return hexadecimal(n/16) + digit
}

// digestOfText is stored, and so must never change.
func digestOfText(text string) (digest uint64) {
	for i := range len(text) {
		digest = (digest ^ uint64(text[i])) * 0x100000001b3
	}
	return digest
}
