// Package notes divides the keys of [record.Note] among the features of the broker.
//
// A key that starts with a NUL byte has a [Kind], another NUL byte and a name. Any other key is a connection ID that
// package temporary has claimed. No destination has a control character, so no client can claim the key of a feature.
// An earlier build keeps such a note without updating it.
package notes

import (
	"strings"

	"baton/node/broker/internal/proposal"
	"baton/node/broker/internal/storage"
	"baton/store/index"
	"baton/store/record"
)

// A Kind is the part of the keys that one feature owns. Its value is stored, so it must not change.
type Kind string

// Kinds of notes. The keys of a kind with an exclamation mark start with [record.UrgentNotePrefix].
const (
	Discards       Kind = "discards"
	UrgentDiscards Kind = "!discards"
	Marks          Kind = "!marks"
	Resume         Kind = "resume"
)

const separator = "\x00"

func (k Kind) prefix() string { return separator + string(k) + separator }

// IsClaim reports whether a key belongs to no Kind.
func IsClaim(key string) bool { return !strings.HasPrefix(key, separator) }

// Load returns the stored notes of the kind, by name.
func (k Kind) Load(ix storage.Index) map[string]index.Note {
	byName := map[string]index.Note{}
	for _, n := range ix.Notes() {
		if name, found := strings.CutPrefix(n.Key, k.prefix()); found {
			byName[name] = n
		}
	}
	return byName
}

// Set adds a record to p that replaces the named note. An empty value removes the note.
func (k Kind) Set(p *proposal.Proposal, name, value string) {
	const sizeHint = 512
	note := record.Note{Key: k.prefix() + name, Value: value, Removed: value == ""}
	p.Add(record.TypeNote, note.AppendTo, sizeHint)
}
