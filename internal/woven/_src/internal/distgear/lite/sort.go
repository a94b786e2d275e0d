package lite

// SortBy is a merge sort, which is quick on a list that is sorted already.
func SortBy[T any](list []T, less func(a, b T) bool) { mergeSort(list, make([]T, len(list)/2), less) }

func mergeSort[T any](list, scratch []T, less func(a, b T) bool) {
	if len(list) < 2 {
		return
	}
	left, right := list[:len(list)/2], list[len(list)/2:]
	mergeSort(left, scratch, less)
	mergeSort(right, scratch, less)
	if !less(right[0], left[len(left)-1]) {
		return
	}

	left = scratch[:copy(scratch, left)]
	for i := 0; len(left) > 0; i++ {
		if len(right) > 0 && less(right[0], left[0]) {
			list[i], right = right[0], right[1:]
		} else {
			list[i], left = left[0], left[1:]
		}
	}
}
