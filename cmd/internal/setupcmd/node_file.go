package setupcmd

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v3"

	"baton/cmd/internal/cli"
	"baton/node/listener"
	"baton/node/pkg/strictyaml"
	"baton/node/pkg/textfile"
)

// nodeFile edits the top-level keys of a node's configuration file. It keeps the other keys and
// their comments.
type nodeFile struct {
	doc, top *yaml.Node
	insertAt int // index in top.Content at which set inserts a new key
}

// parseNodeFile parses a configuration file, which may be empty.
func parseNodeFile(text []byte) (*nodeFile, error) {
	doc, err := strictyaml.Parse(text)
	if err != nil {
		return nil, err
	}
	if doc == nil {
		doc = &yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{{Kind: yaml.MappingNode}}}
	}
	top := doc.Content[0]
	if top.Kind != yaml.MappingNode {
		return nil, strictyaml.Errorf(top.Line, "expected a mapping (key: value)")
	}
	top.Style = 0 // one key per line
	return &nodeFile{doc: doc, top: top}, nil
}

// readNodeFile returns the configuration file in a node's directory, and its top-level values.
func readNodeFile(dir string) (f *nodeFile, settings map[string]string, err error) {
	const unreadable = "cannot read the node's configuration %s: %w"
	path := filepath.Join(dir, cli.SettingsName)
	text, err := textfile.ReadRaw(path)
	if err != nil {
		return nil, nil, fmt.Errorf(unreadable, path, err)
	}
	settings, err = readSettings(path)
	if err != nil {
		return nil, nil, fmt.Errorf(unreadable, path, err)
	}
	f, err = parseNodeFile(text)
	if err != nil {
		return nil, nil, fmt.Errorf(unreadable, path, err)
	}
	return f, settings, nil
}

// findKey returns the index of a key in top.Content, or -1. Keys and values alternate in that slice.
func (f *nodeFile) findKey(key string) int {
	for i := 0; i < len(f.top.Content); i += 2 {
		if f.top.Content[i].Value == key {
			return i
		}
	}
	return -1
}

// set replaces the value of a key. It inserts a new key after the key of the previous call, or at
// the start of the file.
func (f *nodeFile) set(key, value string) {
	f.setWithStyle(key, value, 0) // the encoder quotes the value only if that is necessary
}

// setWithStyle is like set, but selects the YAML style of the value.
func (f *nodeFile) setWithStyle(key, value string, style yaml.Style) {
	// In f.top.Content, each key is followed by its value.
	valueNode := &yaml.Node{Kind: yaml.ScalarNode, Value: value, Style: style}
	if i := f.findKey(key); i >= 0 {
		valueNode.LineComment = f.top.Content[i+1].LineComment
		f.top.Content[i+1] = valueNode
		f.insertAt = i + 2
		return
	}
	f.top.Content = slices.Insert(f.top.Content, f.insertAt, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, valueNode)
	f.insertAt += 2
}

// remove deletes a key and its value, if the key exists.
func (f *nodeFile) remove(key string) {
	if i := f.findKey(key); i >= 0 {
		f.top.Content = slices.Delete(f.top.Content, i, i+2)
		if i < f.insertAt {
			f.insertAt -= 2
		}
	}
}

// setAddresses sets the listen and advertise keys for a node at host. It adds no key for an optional
// listener with its default port. It removes the advertise keys that are not needed.
func (f *nodeFile) setAddresses(host string, p ports) {
	listen := listenHost(host)
	for _, id := range listener.All() {
		port := p[id]
		if id.Spec().Optional {
			disabled := port == ""
			if disabled {
				f.set(id.ListenKey(), listener.None)
				continue
			}
			hasKey := f.findKey(id.ListenKey()) >= 0
			if port == p.defaultOf(id) && !hasKey {
				continue
			}
		}
		f.setWithStyle(id.ListenKey(), net.JoinHostPort(listen, port), yaml.DoubleQuotedStyle)
		if listen != host && id.Spec().Advertised {
			f.setWithStyle(id.AdvertiseKey(), net.JoinHostPort(host, port), yaml.DoubleQuotedStyle)
		} else {
			f.remove(id.AdvertiseKey())
		}
	}
}

// listenHost returns the address on which a node at host listens. A host name may resolve to
// loopback on its own machine, so such a node listens on all interfaces.
func listenHost(host string) string {
	if net.ParseIP(host) == nil {
		return "0.0.0.0"
	}
	return host
}

// write stores the file in a node's directory.
func (f *nodeFile) write(dir string) error {
	var out bytes.Buffer
	encoder := yaml.NewEncoder(&out)
	encoder.SetIndent(2)
	clearMergeTags(f.doc)
	encodeErr := encoder.Encode(f.doc)
	closeErr := encoder.Close()
	if err := errors.Join(encodeErr, closeErr); err != nil {
		return fmt.Errorf("cannot write %s: %w", cli.SettingsName, err)
	}
	return writePrivateFile(dir, cli.SettingsName, out.Bytes())
}

// clearMergeTags prevents yaml/v3 from writing a merge key as "!!merge <<".
func clearMergeTags(n *yaml.Node) {
	if n.Tag == "!!merge" {
		n.Tag = ""
	}
	for _, child := range n.Content {
		clearMergeTags(child)
	}
}

// ports holds the port number of each listener. The port of a disabled listener is "".
type ports map[listener.ID]string

// readPorts returns the ports of the listen keys in settings. A missing key has its default port.
func readPorts(settings map[string]string) ports {
	p := ports{}
	for _, id := range listener.All() {
		if address := settings[id.ListenKey()]; !isDisabled(id, address) {
			p[id] = cmp.Or(portOf(address), p.defaultOf(id))
		}
	}
	return p
}

// defaultOf returns the port that a listener has without its listen key. A listener without a fixed
// default derives its port from the STOMP port in p.
func (p ports) defaultOf(id listener.ID) string {
	stompAddress := ":" + p[listener.STOMP]
	address := cmp.Or(id.Default(), id.Derive(stompAddress))
	return portOf(address)
}

// isDisabled reports whether the value of a listen key disables the listener.
func isDisabled(id listener.ID, address string) bool {
	return id.Spec().Optional && address == listener.None
}

// addOffset adds offset to each port. It fails unless the results are valid and distinct.
func (p ports) addOffset(offset int) error {
	owners := map[int]listener.ID{}
	for _, id := range listener.All() {
		if p[id] == "" {
			continue
		}
		port, err := strconv.Atoi(p[id])
		if err != nil || port == 0 {
			return fmt.Errorf("listen-%s has the port %s: set a fixed port number", id, p[id])
		}
		port += offset
		if port < 1 || port > 65535 {
			return fmt.Errorf("listen-%s would have the port %d: choose a port and a --port-offset with a sum from 1 to 65535", id, port)
		}
		if owner, taken := owners[port]; taken {
			return fmt.Errorf("listen-%s and listen-%s would both have the port %d: set another port for one of these keys",
				owner, id, port)
		}
		p[id] = strconv.Itoa(port)
		owners[port] = id
	}
	return nil
}
