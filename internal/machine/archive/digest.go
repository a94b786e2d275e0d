package archive

// checksumBytes is the size of the checksum of its content, with which a Zstandard frame ends.
const checksumBytes = 4

// Comparable returns the parts of an entry of the table that are equal at all replicas. It reports false if there
// are none. The entries of the table's owner are returned as they are.
//
// Replicas may compress and index their blocks differently. Earlier releases also numbered them differently.
func Comparable(key, value []byte) (sameKey, sameValue []byte, ok bool) {
	switch prefix := key[:min(len(key), 1)]; string(prefix) {
	case keyBlock:
		return prefix, value[max(len(value)-checksumBytes, 0):], true
	case keyDescription:
		return prefix, value, true
	case keyTally, keyExpiry, keyDispensable, keyBucket, keyUnindexed, keyBound, keyTermBucket, keyTermUnindexed, keyTermBound:
		return nil, nil, false
	}
	return key, value, true
}
