package docs

import (
	"slices"
	"strings"
	"unicode"

	"github.com/kljensen/snowball/english"
)

// synonyms maps a word to the word that replaces it before stemming. It lists abbreviations,
// spellings, and the related forms that the stemmer does not join.
var synonyms = map[string]string{
	"acknowledgment": "acknowledgement",
	"auth":           "authentication",
	"cert":           "certificate",
	"certs":          "certificate",
	"colour":         "color",
	"colours":        "color",
	"config":         "configuration",
	"died":           "fail",
	"dies":           "fail",
	"expiry":         "expire",
	"forget":         "lose",
	"forgot":         "lose",
	"forgotten":      "lose",
	"k8s":            "kubernetes",
	"loss":           "lose",
	"lost":           "lose",
	"mac":            "macos",
	"passcode":       "password",
	"recovery":       "recover",
	"ssl":            "tls",
	"vs":             "versus",
	"zk":             "zookeeper",
}

// stopWords are the stems that do not select a section. They count only as part of a phrase.
var stopWords = strings.Fields(`a about alreadi an and are at baton be by can do does for from get happen how
	i if in is it me my of on or should that the this to what when where which why with`)

// stemmer reduces words to their stems with the Snowball English algorithm. It caches the stem of
// each word.
type stemmer map[string]string

// split returns the stems of the words in a text. A word is a run of letters and digits.
func (s stemmer) split(text string) []string {
	words := strings.FieldsFunc(strings.ToLower(text), func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r)
	})
	for i, word := range words {
		words[i] = s.stem(word)
	}
	return words
}

// stem returns the stem of a lowercase word or of its synonym, and caches the result.
func (s stemmer) stem(word string) string {
	stem, ok := s[word]
	if ok {
		return stem
	}
	stem = word
	if synonym, ok := synonyms[word]; ok {
		stem = synonym
	}
	const stemStopWords = false
	stem = english.Stem(stem, stemStopWords)
	s[word] = stem
	return stem
}

// keywords returns the distinct stems that are not stop words, in sorted order.
func keywords(stems []string) []string {
	kept := slices.DeleteFunc(slices.Clone(stems), func(stem string) bool { return slices.Contains(stopWords, stem) })
	slices.Sort(kept)
	return slices.Compact(kept)
}

// countPhrase returns how often the stems of a phrase occur in sequence.
func countPhrase(stems []string, phrase ...string) int {
	count := 0
	for i := 0; i+len(phrase) <= len(stems); i++ {
		if slices.Equal(stems[i:i+len(phrase)], phrase) {
			count++
		}
	}
	return count
}
