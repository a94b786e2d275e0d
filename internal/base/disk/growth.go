package disk

// On Windows, bbolt extends the tree's file whenever it enlarges the mapping, after it has given up the old
// mapping. If the disk is full then, the tree can never be read again. So a DB extends the file itself before a
// commit, and sets bbolt's MaxSize to the file's size. A commit that needs still more then fails before it
// touches the mapping.

// growAhead makes db extend the tree's file by calling extend. It is called before the first Update.
func (db *DB) growAhead(extend func(size int64) error) error {
	info, err := db.file.Stat()
	if err != nil {
		return err
	}

	db.extend, db.bolt.MaxSize = extend, int(mappingSize(info.Size()))
	return nil
}

// reserveTree has the file system set blocks aside for a part of the tree's file.
func (db *DB) reserveTree(offset, length int64) error {
	if db.extend == nil {
		return reserve(db.file, offset, length)
	}

	size := mappingSize(offset + length)
	if size <= int64(db.bolt.MaxSize) {
		return nil
	}
	if err := db.extend(size); err != nil {
		return err
	}
	db.bolt.MaxSize = int(size)
	return nil
}

// mappingSize returns the size of the mapping that bbolt makes for a tree: a power of two from 32 KiB to 1 GiB,
// and then a multiple of that.
func mappingSize(treeSize int64) int64 {
	const smallest, step = 32 << 10, 1 << 30

	size := int64(smallest)
	for size < treeSize {
		size += min(size, step)
	}
	return size
}
