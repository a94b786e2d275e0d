package ship

import (
	"bytes"
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/distgear/distgear/internal/test/testkit"
)

// noise returns bytes that cannot be compressed.
func noise(t *testing.T, size int) []byte {
	content := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(testkit.Seed(t)), byte(size)}).Read(content)
	return content
}

func TestPack_SendsLittleOfWhatTheBaseHas(t *testing.T) {
	base := noise(t, 4*blockSize+1)
	relocated := slices.Clone(base)
	for i := 0; i < len(relocated); i += 100 {
		relocated[i]++
	}

	for name, content := range map[string][]byte{
		"the same":                   base,
		"grown":                      slices.Insert(slices.Clone(base), 1000, make([]byte, blockSize)...),
		"shrunk":                     slices.Delete(slices.Clone(base), 1000, 1000+4*margin),
		"addresses changed all over": relocated,
	} {
		packed := pack(content, base)
		if len(packed) > len(content)/10 {
			t.Errorf("%s: %d bytes for a file of %d", name, len(packed), len(content))
		}
		expectUnpacked(t, packed, base, content)
	}
}

func TestPack_AnyBaseGivesTheFile(t *testing.T) {
	sizes := []int{0, 1, blockSize, maxGrowth + 2*blockSize + 2}
	for _, size := range sizes {
		for _, baseSize := range sizes {
			content, base := noise(t, size), noise(t, baseSize)
			expectUnpacked(t, pack(content, base), base, content)
		}
	}
}

func expectUnpacked(t *testing.T, packed, base, want []byte) {
	t.Helper()
	if got, err := io.ReadAll(unpack(packed, bytes.NewReader(base))); err != nil || !bytes.Equal(got, want) {
		t.Errorf("a file of %d bytes with a base of %d has arrived changed, with %d bytes: %v", len(want), len(base), len(got), err)
	}
}

func TestUnpack_NoticesDamageAtAnyByte(t *testing.T) {
	base := noise(t, 1000)
	file := New(slices.Concat(base[:500], []byte("a change"), base[500:]))
	packed := pack(file.content, base)

	for i := range packed {
		changed := slices.Clone(packed)
		changed[i] ^= 0xff
		for _, damaged := range [][]byte{changed, packed[:i]} {
			var got bytes.Buffer
			if copyChecked(&got, unpack(damaged, bytes.NewReader(base)), file.ID) == nil && !bytes.Equal(got.Bytes(), file.content) {
				t.Errorf("damage at byte %d passes", i)
			}
		}
	}
}
