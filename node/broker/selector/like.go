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

// parseLike compiles a LIKE pattern. As in ActiveMQ, the escape character is a literal unless _, % or another
// escape character follows. Consecutive % characters become one element.
func parseLike(s string, escape rune) likePattern {
	var pattern likePattern
	escaped := false
	for i, r := range s {
		next, size := utf8.DecodeRuneInString(s[i+utf8.RuneLen(r):])
		hasNext := size > 0
		nextIsSpecial := next == '_' || next == '%' || next == escape
		switch {
		case escaped:
			pattern = append(pattern, r)
			escaped = false
		case r == escape && hasNext && nextIsSpecial:
			escaped = true
		case r == '_':
			pattern = append(pattern, anyOne)
		case r == '%':
			repeated := len(pattern) > 0 && pattern[len(pattern)-1] == anyMany
			if !repeated {
				pattern = append(pattern, anyMany)
			}
		default:
			pattern = append(pattern, r)
		}
	}
	return pattern
}

// matchString reports whether s matches the pattern. It backtracks only to the last anyMany, so it takes
// O(len(l) * len(s)) time and does not allocate. It returns false if the evaluation stops.
func (l likePattern) matchString(m *evaluation, s string) bool {
	var patternPos, textPos int
	// The positions after the last anyMany, or -1 before the first one. A mismatch backtracks to them.
	retryPatternPos := -1
	retryTextPos := -1
	for step := 0; textPos < len(s); step++ {
		startsChunk := step%likeChunk == 0 // the cost of likeChunk iterations is spent in advance
		if startsChunk && !m.spend(likeChunk*likeSteps) {
			return false
		}
		r, size := utf8.DecodeRuneInString(s[textPos:])
		inPattern := patternPos < len(l)
		switch {
		case inPattern && l[patternPos] == anyMany:
			patternPos++
			if patternPos == len(l) {
				return true
			}
			retryPatternPos = patternPos
			retryTextPos = textPos
		case inPattern && (l[patternPos] == anyOne || l[patternPos] == r):
			patternPos++
			textPos += size
		case retryPatternPos >= 0: // let the last anyMany match one more character
			_, skip := utf8.DecodeRuneInString(s[retryTextPos:])
			retryTextPos += skip
			patternPos = retryPatternPos
			textPos = retryTextPos
		default:
			return false
		}
	}
	for patternPos < len(l) && l[patternPos] == anyMany {
		patternPos++
	}
	return patternPos == len(l)
}
