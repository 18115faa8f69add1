package auth

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"regexp"

	"go.yaml.in/yaml/v3"

	"baton/node/broker/destination"
	"baton/node/broker/policy"
)

// Role is what a user may do as an operator. Each includes those before it.
type Role uint8

// Roles.
const (
	NoRole  Role = iota
	View         // see the cluster, its queues and clients, but no message
	Operate      // read, send, move and remove messages; pause queues, end connections, change the leader
	Admin        // stop nodes, delete queues and subscriptions, pass over what cannot be applied
)

var roles = [...]string{NoRole: "none", View: "view", Operate: "operate", Admin: "admin"}

func (r Role) String() string { return roles[r] }

// ParseRole is the reverse of String.
func ParseRole(text string) (Role, error) {
	for r, name := range roles {
		if name == text {
			return Role(r), nil
		}
	}
	return NoRole, fmt.Errorf("%q is no role: it is view, operate or admin", text)
}

// User is one entry of the file. It never changes.
type User struct {
	Name    string
	Role    Role
	Send    []destination.Destination // queues and topics, and patterns of them
	Receive []destination.Destination

	passcode secret
}

// Users are those of one file. They never change.
type Users struct {
	Digest string // of the file: 16 hexadecimal digits
	List   []*User

	byName map[string]*User
	rounds int // the most of any passcode
}

// usersMax bounds the size of a file, in bytes.
const usersMax = 16 << 20

// Load reads a file. The error names the file and, if it can, the line.
func Load(path string) (*Users, error) { return reload(path, nil) }

// reload is Load, and returns what was read before if the file is the same.
func reload(path string, before *Users) (*Users, error) {
	st, err := os.Stat(path)
	if err != nil {
		return nil, fmt.Errorf("read users: %w", err)
	}
	if st.Size() > usersMax {
		return nil, fmt.Errorf("read users: %s has %d bytes, at most %d", path, st.Size(), usersMax)
	}
	if st.Mode().Perm()&0o002 != 0 {
		return nil, fmt.Errorf("read users: %s can be changed by anybody (mode %#o): run chmod 640 %s", path, st.Mode().Perm(), path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read users: %w", err)
	}
	if before != nil && digest(text) == before.Digest {
		return before, nil
	}
	u, err := Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s, %w", path, err)
	}
	return u, nil
}

func digest(text []byte) string {
	sum := sha256.Sum256(text)
	return fmt.Sprintf("%x", sum[:8])
}

// Parse reads the text of a file. What is unknown, stands twice or cannot work is an
// error that names its line.
func Parse(text []byte) (*Users, error) {
	var doc yaml.Node
	if err := yaml.Unmarshal(text, &doc); err != nil {
		return nil, err
	}
	u := &Users{Digest: digest(text), byName: map[string]*User{}}
	if len(doc.Content) == 0 {
		return nil, errors.New("line 1: it is empty: it begins with users:, and baton user add writes it")
	}
	err := policy.Fields(doc.Content[0], map[string]func(*yaml.Node) error{"users": u.parse})
	return u, err
}

func (u *Users) parse(list *yaml.Node) error {
	if list.Kind != yaml.SequenceNode && list.Tag != "!!null" {
		return policy.At(list, "users is a list: each item begins with \"- name:\"")
	}
	for _, item := range list.Content {
		x, err := parseUser(item)
		if err != nil {
			return err
		}
		if u.byName[x.Name] != nil {
			return policy.At(item, "there is a user %s before this one", x.Name)
		}
		u.byName[x.Name] = x
		u.List = append(u.List, x)
		u.rounds = max(u.rounds, x.passcode.rounds)
	}
	return nil
}

// namePattern has no colon, which ends the name in a Basic login, and nothing that
// a certificate's URI would have to escape.
var namePattern = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,62}$`)

// CheckName refuses what cannot be the name of a user.
func CheckName(name string) error {
	if !namePattern.MatchString(name) {
		return fmt.Errorf("%q is no name of a user: it has 1 to 63 letters, digits, dots, dashes, underscores or @, and begins with a letter or digit", name)
	}
	return nil
}

func parseUser(item *yaml.Node) (*User, error) {
	x := &User{}
	err := policy.Fields(item, map[string]func(*yaml.Node) error{
		"name": func(n *yaml.Node) error {
			x.Name = n.Value
			if err := CheckName(x.Name); err != nil {
				return policy.At(n, "%w", err)
			}
			return nil
		},
		"passcode": func(n *yaml.Node) (err error) {
			if x.passcode, err = parseSecret(n.Value); err != nil {
				return policy.At(n, "%w", err)
			}
			return nil
		},
		"role": func(n *yaml.Node) (err error) {
			if x.Role, err = ParseRole(n.Value); err != nil {
				return policy.At(n, "%w", err)
			}
			return nil
		},
		"send":    rules(&x.Send),
		"receive": rules(&x.Receive),
	})
	if err == nil && x.Name == "" {
		err = policy.At(item, "the user has no name")
	}
	return x, err
}

func rules(to *[]destination.Destination) func(*yaml.Node) error {
	return func(n *yaml.Node) error {
		if n.Kind != yaml.SequenceNode {
			return policy.At(n, "expected a list, as in [/queue/orders.>, /topic/prices]")
		}
		for _, item := range n.Content {
			d, err := policy.Match(item)
			if err != nil {
				return err
			}
			*to = append(*to, d)
		}
		return nil
	}
}

// Find returns a user, nil if there is none of this name.
func (u *Users) Find(name string) *User { return u.byName[name] }
