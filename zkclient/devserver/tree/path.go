package tree

import "strings"

// Paths that ZooKeeper reserves. They cannot be deleted.
const (
	Root      = "/"
	System    = "/zookeeper"
	SystemCfg = "/zookeeper/config"
	Quota     = "/zookeeper/quota"
)

// Reserved reports whether ZooKeeper reserves path.
func Reserved(path string) bool {
	return path == Root || path == System || path == SystemCfg || path == Quota
}

// Split returns the parent path and the last element of path, which must contain a slash. For the
// root, it returns the root and an empty name.
func Split(path string) (parent, name string) {
	i := strings.LastIndexByte(path, '/')
	if i == 0 {
		return Root, path[1:]
	}
	return path[:i], path[i+1:]
}

// ValidPath reports whether path is a valid znode path. It must be absolute and have no empty, "."
// or ".." element. It must not contain control, private-use or special Unicode characters.
func ValidPath(path string) bool {
	if path == Root {
		return true
	}
	if len(path) < 2 || path[0] != '/' {
		return false
	}
	for part := range strings.SplitSeq(path[1:], "/") {
		if part == "" || part == "." || part == ".." {
			return false
		}
	}
	return !strings.ContainsFunc(path, isForbiddenRune)
}

// isForbiddenRune reports whether ZooKeeper rejects r in a path.
func isForbiddenRune(r rune) bool {
	control := r <= 0x1f || (0x7f <= r && r <= 0x9f)
	surrogateOrPrivate := 0xd800 <= r && r <= 0xf8ff
	// Invalid UTF-8 decodes as U+FFFD. Java encodes runes above 0xffff as surrogates.
	special := r >= 0xfff0
	return control || surrogateOrPrivate || special
}
