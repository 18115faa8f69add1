package auth

import (
	"bytes"
	"errors"
	"fmt"

	"go.yaml.in/yaml/v3"
)

// Entry is a user to be written into a file.
type Entry struct {
	Name     string   `yaml:"name"`
	Passcode string   `yaml:"passcode,omitempty"` // as NewPasscode and KeepOwn return it
	Role     string   `yaml:"role,omitempty"`
	Send     []string `yaml:"send,omitempty,flow"`
	Receive  []string `yaml:"receive,omitempty,flow"`
}

// ErrNoUser means that a file has no user of a name.
var ErrNoUser = errors.New("there is no such user")

// Add returns the text of a file with one more user. An empty text begins a file.
// Comments stay. Errors: what would make the file one that Parse refuses.
func Add(text []byte, e Entry) ([]byte, error) {
	if len(bytes.TrimSpace(text)) == 0 {
		text = []byte("users: []\n")
	}
	return edit(text, func(list *yaml.Node) error {
		var item yaml.Node
		if err := item.Encode(e); err != nil {
			return err
		}
		if len(list.Content) == 0 { // "[]", or nothing at all
			*list = yaml.Node{Kind: yaml.SequenceNode}
		}
		list.Content = append(list.Content, &item)
		return nil
	})
}

// Remove returns the text of a file without a user. Error: ErrNoUser.
func Remove(text []byte, name string) ([]byte, error) {
	return edit(text, func(list *yaml.Node) error {
		i, _, err := find(list, name)
		if err == nil {
			list.Content = append(list.Content[:i], list.Content[i+1:]...)
		}
		return err
	})
}

// SetPasscode returns the text of a file in which a user has another passcode.
// Error: ErrNoUser.
func SetPasscode(text []byte, name, kept string) ([]byte, error) {
	return edit(text, func(list *yaml.Node) error {
		_, item, err := find(list, name)
		if err != nil {
			return err
		}
		value := &yaml.Node{Kind: yaml.ScalarNode, Value: kept}
		for i := 0; i < len(item.Content); i += 2 {
			if item.Content[i].Value == "passcode" {
				value.LineComment = item.Content[i+1].LineComment
				item.Content[i+1] = value
				return nil
			}
		}
		item.Content = append(item.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: "passcode"}, value)
		return nil
	})
}

func find(list *yaml.Node, name string) (int, *yaml.Node, error) {
	for i, item := range list.Content {
		for j := 0; j < len(item.Content); j += 2 {
			if item.Content[j].Value == "name" && item.Content[j+1].Value == name {
				return i, item, nil
			}
		}
	}
	return 0, nil, fmt.Errorf("%w: %s", ErrNoUser, name)
}

// edit changes the list of a file that is right, and sees to it that it stays so.
func edit(text []byte, change func(list *yaml.Node) error) ([]byte, error) {
	if _, err := Parse(text); err != nil {
		return nil, err
	}
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	top := doc.Content[0]
	if len(top.Content) < 2 {
		return nil, errors.New("line 1: users: is missing")
	}
	if err := change(top.Content[1]); err != nil {
		return nil, err
	}
	var out bytes.Buffer
	e := yaml.NewEncoder(&out)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(&doc), e.Close()); err != nil {
		return nil, err
	}
	_, err := Parse(out.Bytes())
	return out.Bytes(), err
}
