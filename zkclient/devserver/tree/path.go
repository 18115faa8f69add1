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
	for _, r := range path { // invalid UTF-8 decodes as U+FFFD, which is rejected below
		switch {
		case r <= 0x1f, r >= 0x7f && r <= 0x9f, r >= 0xd800 && r <= 0xf8ff, r >= 0xfff0: // Java encodes runes above 0xffff as surrogates
			return false
		}
	}
	return true
}
