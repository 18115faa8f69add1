package selector

import "unicode/utf8"

// A likePattern is a compiled LIKE pattern. Its elements are literal runes, anyOne and anyMany.
type likePattern []rune

const (
	anyOne  rune = -1
	anyMany rune = -2
)

// likeChunk is the number of character comparisons that matchString accounts for at once.
const likeChunk = 32

// parseLike compiles a LIKE pattern. As in ActiveMQ, the escape character is a literal unless _, %
// or another escape character follows.
func parseLike(s string, escape rune) likePattern {
	var l likePattern
	literal := false
	for i, r := range s {
		next, size := utf8.DecodeRuneInString(s[i+utf8.RuneLen(r):])
		switch {
		case literal:
			l, literal = append(l, r), false
		case r == escape && size > 0 && (next == '_' || next == '%' || next == escape):
			literal = true
		case r == '_':
			l = append(l, anyOne)
		case r == '%':
			if n := len(l); n == 0 || l[n-1] != anyMany {
				l = append(l, anyMany)
			}
		default:
			l = append(l, r)
		}
	}
	return l
}

// matchString reports whether s matches the pattern. It backtracks only to the last anyMany, so it
// takes O(len(l) * len(s)) time and does not allocate.
func (l likePattern) matchString(m *evaluation, s string) bool {
	at, in := 0, 0           // current positions in l and s
	retry, retryIn := -1, -1 // backtracking positions in l and s, after the last anyMany
	for n := 0; in < len(s); n++ {
		if n%likeChunk == 0 && !m.spend(likeChunk*likeSteps) {
			return false
		}
		r, size := utf8.DecodeRuneInString(s[in:])
		switch {
		case at < len(l) && l[at] == anyMany:
			at++
			if at == len(l) {
				return true
			}
			retry, retryIn = at, in
		case at < len(l) && (l[at] == anyOne || l[at] == r):
			at++
			in += size
		case retry >= 0:
			_, skip := utf8.DecodeRuneInString(s[retryIn:])
			retryIn += skip
			at, in = retry, retryIn
		default:
			return false
		}
	}
	for at < len(l) && l[at] == anyMany {
		at++
	}
	return at == len(l)
}
