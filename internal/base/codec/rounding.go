package codec

import "iter"

// exactDigits is the most digits that a float64 holds for every integer.
const exactDigits = 15

// rounding returns a Change if decoding a payload into the value that p points to has rounded an integer. That happens to
// large ones in an interface, which become float64.
func (ti *typeInfo) rounding(data []byte, p any) *Change {
	if !ti.mayRound(data) {
		return nil
	}

	again, err := ti.appendJSON(nil, p)
	if err != nil {
		return nil
	}
	kept := map[string]bool{}
	for digits := range longIntegers(again) {
		kept[string(digits)] = true
	}

	for digits := range longIntegers(data[1:]) {
		if !kept[string(digits)] {
			return &Change{typ: ti.typ, rounded: true}
		}
	}
	return nil
}

// mayRound reports whether the type may have an interface, and the payload has an integer that a float64 may not hold.
func (ti *typeInfo) mayRound(data []byte) bool {
	if ti.lossLeavesNoTrace && data[0] == TagJSON {
		for range longIntegers(data[1:]) {
			return true
		}
	}
	return false
}

// longIntegers yields the digits of the integers in valid JSON that have more than exactDigits.
func longIntegers(text []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for i := 0; i < len(text); i++ {
			switch c := text[i]; {
			case c == '"':
				for i++; i < len(text) && text[i] != '"'; i++ {
					if text[i] == '\\' {
						i++
					}
				}
			case '0' <= c && c <= '9':
				begin, isInteger := i, true
				for ; i < len(text) && text[i] != ',' && text[i] != ']' && text[i] != '}' && text[i] > ' '; i++ {
					isInteger = isInteger && '0' <= text[i] && text[i] <= '9'
				}
				if isInteger && i-begin > exactDigits && !yield(text[begin:i]) {
					return
				}
			}
		}
	}
}
