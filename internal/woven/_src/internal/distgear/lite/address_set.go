package lite

// An AddressSet has a bit for each word in the pages that it has met. Objects that point to each other are mostly
// neighbours, so a walk over millions stays in the processor's cache, where a map would miss it at each step. The zero
// value is empty.
type AddressSet struct {
	pages     map[uintptr]*pageOfBits
	latest    *pageOfBits // pages[latestKey], or nil
	latestKey uintptr
}

const bytesPerPage, bytesPerBit = 8192, 8

type pageOfBits [bytesPerPage / bytesPerBit / 8]byte

// locate gives addresses that are not aligned a page for each remainder.
func locate(address uintptr) (key, index uintptr, mask byte) {
	bit := address % bytesPerPage / bytesPerBit
	return address - bit*bytesPerBit, bit / 8, 1 << (bit % 8)
}

// Add adds an address, and reports whether it is new.
func (s *AddressSet) Add(address uintptr) bool {
	key, index, mask := locate(address)
	if s.latest == nil || key != s.latestKey {
		s.latest, s.latestKey = s.pages[key], key
	}
	if s.latest == nil {
		if s.pages == nil {
			s.pages = map[uintptr]*pageOfBits{}
		}
		s.latest = new(pageOfBits)
		s.pages[key] = s.latest
	}

	isNew := s.latest[index]&mask == 0
	s.latest[index] |= mask
	return isNew
}

// Has reports whether an address was added.
func (s *AddressSet) Has(address uintptr) bool {
	key, index, mask := locate(address)
	page := s.pages[key]
	return page != nil && page[index]&mask != 0
}
