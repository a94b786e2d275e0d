package binenc

import "testing"

func TestField_SkipsOtherTags(t *testing.T) {
	extension := AppendField(nil, 900, "of a later release")
	extension = AppendUintField(extension, 2, 1<<40)
	extension = AppendField(extension, 3, "")

	if got := UintField(extension, 2); got != 1<<40 {
		t.Errorf("field 2 is %d", got)
	}
	if value, ok := Field(extension, 3); !ok || len(value) != 0 {
		t.Errorf("the empty field is %q, %t", value, ok)
	}
	if _, ok := Field(extension, 4); ok || UintField(extension, 4) != 0 {
		t.Error("found a field that is not there")
	}

	for cut := range len(extension) {
		if _, ok := Field(extension[:cut], 3); ok {
			t.Errorf("found the last field in the first %d bytes", cut)
		}
	}
}
