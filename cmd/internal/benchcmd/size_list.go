package benchcmd

import (
	"strings"

	"baton/store/bytesize"
)

// sizeList is a flag of comma-separated sizes. Its first use replaces the default, and later uses
// append.
type sizeList struct {
	sizes   *[]int
	changed bool
}

func (*sizeList) Type() string { return "bytes,..." }

func (l *sizeList) String() string {
	var items []string
	for _, size := range *l.sizes {
		items = append(items, bytesize.Format(int64(size)))
	}
	return strings.Join(items, ",")
}

func (l *sizeList) Set(text string) error {
	if !l.changed {
		*l.sizes, l.changed = nil, true
	}
	for item := range strings.SplitSeq(text, ",") {
		var size int
		if err := bytesize.Flag(&size, 0).Set(item); err != nil {
			return err
		}
		*l.sizes = append(*l.sizes, size)
	}
	return nil
}
