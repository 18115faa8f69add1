package auth

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"baton/node/pkg/strictyaml"
)

// Entry is a user to add to a users file.
type Entry struct {
	Name           string   `yaml:"name"`
	Passcode       string   `yaml:"passcode,omitempty"` // hash returned by NewPasscode or HashPassword
	Role           string   `yaml:"role,omitempty"`
	Anonymous      bool     `yaml:"anonymous,omitempty"`
	AcceptAnyLogin bool     `yaml:"accept-any-login,omitempty"`
	Addresses      []string `yaml:"addresses,omitempty,flow"`
	Send           []string `yaml:"send,omitempty,flow"`
	Receive        []string `yaml:"receive,omitempty,flow"`
	Delete         []string `yaml:"delete,omitempty,flow"`
	Bypass         []string `yaml:"bypass,omitempty,flow"`
}

// ErrNoUser is returned when the users file has no user with the given name.
var ErrNoUser = errors.New("no such user")

var errSideEffect = errors.New("the change would affect other users through YAML aliases: edit the file by hand")

// Format returns the content of a new users file. It fails if [Parse] would reject the result.
func Format(entries []Entry) ([]byte, error) {
	text, err := encodeYAML(map[string][]Entry{"users": entries})
	if err == nil {
		_, err = Parse(text)
	}
	return text, err
}

func encodeYAML(v any) ([]byte, error) {
	var out bytes.Buffer
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	err := errors.Join(e.Encode(v), e.Close())
	return out.Bytes(), err
}

// Add returns the content of a users file with e appended. If text is blank, Add starts a new
// file. It keeps comments, and fails if [Parse] would reject the result.
func Add(text []byte, e Entry) ([]byte, error) {
	if isBlank(text) {
		text = slices.Concat(bytes.TrimSpace(text), []byte("\nusers: []\n"))
	}
	return editUser(text, e.Name, func(key, list *yaml.Node, i int) error {
		if i >= 0 {
			return fmt.Errorf("duplicate user %s; remove the existing user first, or choose another name", e.Name)
		}
		if len(list.Content) == 0 { // turn "[]" into a block list
			key.LineComment += list.LineComment
			*list = yaml.Node{Kind: yaml.SequenceNode}
		}
		item := new(yaml.Node)
		list.Content = append(list.Content, item)
		return item.Encode(e)
	})
}

// Remove returns the content of a users file without the named user, or [ErrNoUser]. It keeps all
// comments except those inside the user's entry and directly above it.
func Remove(text []byte, name string) ([]byte, error) {
	return editUser(text, name, func(key, list *yaml.Node, i int) error {
		if i < 0 {
			return fmt.Errorf("%w: %s", ErrNoUser, name)
		}
		comments := detachComments(list.Content[i])
		list.Content = slices.Delete(list.Content, i, i+1)
		// Move the remaining comments above the next user, or below the list.
		hasNextUser := i < len(list.Content)
		if hasNextUser && comments != "" {
			list.Content[i].HeadComment = comments + "\n\n" + list.Content[i].HeadComment
		} else {
			key.FootComment = strings.TrimSpace(comments + "\n" + key.FootComment)
		}
		if len(list.Content) == 0 { // yaml/v3 misplaces "[]" after a key with a comment
			list.Style = yaml.FlowStyle
			list.LineComment = key.LineComment + list.LineComment
			key.LineComment = ""
		}
		return nil
	})
}

// detachComments removes and returns the free-standing comments in a YAML subtree. A comment is
// free-standing if a blank line follows it. yaml/v3 attaches such comments to a nearby node.
func detachComments(n *yaml.Node) string {
	var comments []string
	head := n.HeadComment + "\n" // terminates the last line, which may be blank
	lastBlankLine := strings.LastIndex(head, "\n\n")
	if lastBlankLine >= 0 {
		comments = append(comments, head[:lastBlankLine])
	}
	for _, child := range n.Content {
		comments = append(comments, detachComments(child))
	}
	comments = append(comments, n.FootComment)
	n.HeadComment = ""
	n.FootComment = ""
	return strings.Join(slices.DeleteFunc(comments, func(c string) bool { return c == "" }), "\n")
}

// SetPasscode replaces a user's passcode hash and returns the new file content, or [ErrNoUser].
// Comments are kept. Other users that share the old hash through a YAML alias are unaffected.
func SetPasscode(text []byte, name, hash string) ([]byte, error) {
	key := &yaml.Node{Kind: yaml.ScalarNode, Value: "passcode"}
	value := &yaml.Node{Kind: yaml.ScalarNode, Value: hash}
	out, err := editUser(text, name, func(_, list *yaml.Node, i int) error {
		if i < 0 {
			return fmt.Errorf("%w: %s", ErrNoUser, name)
		}
		item := list.Content[i]
		if item.Kind == yaml.AliasNode {
			return errSideEffect
		}
		replaceValue(item, key, value)
		return nil
	})
	if !errors.Is(err, errSideEffect) {
		return out, err
	}
	// Other users inherit from this entry through YAML merge keys. Leave the entry unchanged, and
	// wrap it in a mapping that overrides the passcode.
	return editUser(text, name, func(_, list *yaml.Node, i int) error {
		list.Content[i] = overrideKey(list.Content[i], key, value)
		return nil
	})
}

// replaceValue sets key to value in the mapping item. The line comment of an old value moves to the new one.
func replaceValue(item, key, value *yaml.Node) {
	k := keyIndex(item, key.Value)
	if k < 0 {
		item.Content = append(item.Content, key, value)
		return
	}
	old := item.Content[k+1] // keys and values alternate
	value.LineComment = old.LineComment
	old.LineComment = ""
	item.Content[k+1] = value
}

// overrideKey returns a mapping that merges item and sets key to value. The comment above item moves to
// the new mapping, and value loses its line comment.
func overrideKey(item, key, value *yaml.Node) *yaml.Node {
	merge := &yaml.Node{Kind: yaml.ScalarNode, Value: "<<"}
	wrapper := &yaml.Node{
		Kind:        yaml.MappingNode,
		HeadComment: item.HeadComment,
		Content:     []*yaml.Node{key, value, merge, item},
	}
	item.HeadComment = ""
	value.LineComment = ""
	return wrapper
}

// keyIndex returns the index of a key in mapping.Content, or -1. Keys and values alternate in that slice.
func keyIndex(mapping *yaml.Node, key string) int {
	for i := 0; i < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// editUser edits the YAML syntax tree of a users file, which preserves comments and aliases. The
// callback receives the "users" key, its list, and the index of the named user or -1. editUser
// verifies that the result is valid and that all other users are unchanged.
func editUser(text []byte, name string, change func(key, list *yaml.Node, i int) error) ([]byte, error) {
	before, err := Parse(text)
	if err != nil {
		return nil, err
	}
	doc, _ := strictyaml.Parse(text) // Parse has already validated the text
	top := doc.Content[0]
	isNamed := func(u *User) bool { return u.Name == name }
	k := keyIndex(top, "users") // keys and values alternate in top.Content
	if k < 0 || top.Content[k+1].Kind == yaml.AliasNode {
		return nil, errors.New("line 1: the key \"users\" is missing")
	}
	key, list := top.Content[k], top.Content[k+1]
	userIndex := slices.IndexFunc(before.List, isNamed)
	if err := change(key, list, userIndex); err != nil {
		return nil, err
	}
	repairAliases(doc, map[*yaml.Node]bool{})
	out, err := encodeYAML(doc)
	if err != nil {
		return nil, err
	}

	if err := checkOthersUnchanged(before, out, isNamed); err != nil {
		return nil, err
	}
	return out, nil
}

// checkOthersUnchanged parses the edited file. It returns errSideEffect if a user for whom isEdited is
// false differs from before. It modifies before.
func checkOthersUnchanged(before *Users, edited []byte, isEdited func(*User) bool) error {
	after, err := Parse(edited)
	if err != nil {
		return err
	}
	equal := func(a, b *User) bool {
		a.isolated = b.isolated // derived from the whole file, so any edit may change it
		return reflect.DeepEqual(a, b)
	}
	othersBefore := slices.DeleteFunc(before.List, isEdited)
	othersAfter := slices.DeleteFunc(after.List, isEdited)
	if !slices.EqualFunc(othersBefore, othersAfter, equal) {
		return errSideEffect
	}
	return nil
}

// repairAliases fixes YAML aliases whose anchor an edit has removed. It moves the anchored value to
// the first such alias. The seen set holds the nodes that were already visited.
func repairAliases(n *yaml.Node, seen map[*yaml.Node]bool) {
	seen[n] = true
	if n.Tag == "!!merge" {
		n.Tag = "" // yaml/v3 would write "!!merge <<"
	}
	for i, child := range n.Content {
		target := child.Alias
		switch {
		case target != nil && !seen[target]: // an alias whose anchor was removed
			n.Content[i] = target
			replaceLineComment(target, child.LineComment)
		case seen[child]: // this anchored value was already moved, so refer to it by alias
			n.Content[i] = &yaml.Node{Kind: yaml.AliasNode, Value: child.Anchor, Alias: child}
		}
		repairAliases(n.Content[i], seen)
	}
}

// replaceLineComment replaces the line comment of n. A list or mapping in block style gets the comment
// above its first item instead.
func replaceLineComment(n *yaml.Node, comment string) {
	isInline := n.Kind == yaml.ScalarNode || n.Style&yaml.FlowStyle != 0
	if isInline {
		n.LineComment = comment
		return
	}
	n.LineComment = ""
	first := n.Content[0]
	first.HeadComment = strings.TrimSpace(comment + "\n" + first.HeadComment)
}
