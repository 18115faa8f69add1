package xmlimport

import (
	"bytes"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
)

// Limits on the input.
const (
	FileSizeMax   = 4 << 20 // maximum size of an input file in bytes
	depthMax      = 100     // maximum nesting of elements
	attributesMax = 1000    // maximum number of attributes of an element
)

var (
	encodingDeclaration = regexp.MustCompile(`^\s*<\?xml[^>]*\sencoding\s*=\s*["']([\w.:-]+)["']`)
	attributeSyntax     = regexp.MustCompile(`([^\s=<>"']+)\s*=\s*(?:"[^"]*"|'[^']*')`)
	entityReference     = regexp.MustCompile(` &.*`)
	lineBreaks          = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	attributeSpaces     = strings.NewReplacer("\n", " ", "\t", " ")
)

// decodeText converts an XML file to UTF-8 with Unix line breaks and without a byte order mark.
func decodeText(data []byte) (string, error) {
	enc, err := detectEncoding(data)
	if err != nil {
		return "", err
	}
	decoded, err := enc.NewDecoder().Bytes(data)
	if err != nil {
		return "", err
	}
	return lineBreaks.Replace(strings.TrimPrefix(string(decoded), "\ufeff")), nil
}

// detectEncoding returns the encoding of an XML file, as described in appendix F of the XML specification.
// The result for UTF-8 is [encoding.Nop].
func detectEncoding(data []byte) (encoding.Encoding, error) {
	// A file in UTF-16 starts with a byte order mark, or with "<" as two bytes.
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")), bytes.HasPrefix(data, []byte("<\x00")):
		return unicode.UTF16(unicode.LittleEndian, unicode.UseBOM), nil
	case bytes.HasPrefix(data, []byte("\xfe\xff")), bytes.HasPrefix(data, []byte("\x00<")):
		return unicode.UTF16(unicode.BigEndian, unicode.UseBOM), nil
	}

	declaration := encodingDeclaration.FindSubmatch(data)
	if declaration == nil {
		return encoding.Nop, nil
	}
	name := string(declaration[1])
	if strings.HasPrefix(strings.ToLower(name), "utf") { // the first bytes have ruled out UTF-16
		return encoding.Nop, nil
	}
	enc, err := htmlindex.Get(name)
	if err != nil {
		return nil, fmt.Errorf("unknown encoding %q: convert the file to UTF-8", name)
	}
	return enc, nil
}

// xmlParser builds the nodes of one document. Package xml never loads DTDs or external entities.
type xmlParser struct {
	decoder  *xml.Decoder
	text     string
	document *node
	current  *node // innermost open element, or the document
	depth    int
	texts    map[*node]*pendingText // by element
}

// pendingText collects the character data of an element, which comments and children may interrupt.
type pendingText struct {
	node  *node
	value strings.Builder
}

// parseXML returns the document node of a file. Errors start with the file name and line number.
func parseXML(file string, data []byte) (*node, error) {
	document := &node{file: file, line: 1}
	if len(data) > FileSizeMax {
		return nil, fmt.Errorf("%s is larger than %d MiB: check that it is an ActiveMQ configuration", file, FileSizeMax>>20)
	}
	text, err := decodeText(data)
	if err != nil {
		return nil, document.errorf("%v", err)
	}
	p := xmlParser{
		decoder:  xml.NewDecoder(strings.NewReader(text)),
		text:     text,
		document: document,
		current:  document,
		texts:    map[*node]*pendingText{},
	}
	p.decoder.CharsetReader = func(_ string, r io.Reader) (io.Reader, error) { return r, nil } // already decoded
	if err := p.readDocument(); err != nil {
		line, _ := p.decoder.InputPos()
		return nil, fmt.Errorf("%s:%d: malformed XML: %s", file, line, p.describeError(err))
	}
	return document, nil
}

// describeError returns the reason for a syntax error, without any part of an attribute value.
func (p *xmlParser) describeError(err error) string {
	syntax, ok := errors.AsType[*xml.SyntaxError](err)
	switch {
	case !ok:
		return err.Error()
	case strings.HasPrefix(syntax.Msg, "invalid character entity"):
		return entityReference.ReplaceAllString(syntax.Msg, "") +
			": write & as &amp; (external entities are never loaded, so insert their text instead)"
	case strings.HasPrefix(syntax.Msg, "invalid XML name"):
		return "invalid element or attribute name"
	case p.current != p.document:
		return fmt.Sprintf("%s (inside <%s> from line %d)", syntax.Msg, p.current.qualifiedName(), p.current.line)
	}
	return syntax.Msg
}

// readDocument adds all tokens to the document, and checks that it has a root element.
func (p *xmlParser) readDocument() error {
	for {
		err := p.readToken()
		if err == io.EOF {
			break
		}
		if err != nil {
			return err
		}
	}
	if p.document.firstElement() == nil {
		return errors.New("the file has no root element")
	}
	return nil
}

// readToken adds the next token to the document. It returns io.EOF at the end.
func (p *xmlParser) readToken() error {
	start := p.decoder.InputOffset()
	line, _ := p.decoder.InputPos()
	token, err := p.decoder.Token()
	if err != nil {
		return err
	}
	source := p.text[start:p.decoder.InputOffset()]
	switch t := token.(type) {
	case xml.StartElement:
		return p.openElement(t, source, line)
	case xml.EndElement:
		p.current = p.current.parent
		p.depth--
	case xml.CharData:
		leadingSpace := strings.TrimSuffix(source, strings.TrimLeft(source, " \t\n"))
		firstTextLine := line + strings.Count(leadingSpace, "\n")
		return p.addText(string(t), firstTextLine)
	case xml.Directive:
		isLeadingDoctype := bytes.HasPrefix(t, []byte("DOCTYPE")) && len(p.document.children) == 0
		if !isLeadingDoctype {
			return errors.New("unexpected <! declaration: a comment starts with <!--")
		}
		doctype := p.document.add(&node{kind: Doctype, name: "DOCTYPE", line: line})
		p.decoder.Entity, err = parseDoctype(doctype, string(t), p.text)
		return err
	}
	return nil
}

// openElement adds an element and its attributes. source is the start tag, which begins on line.
func (p *xmlParser) openElement(t xml.StartElement, source string, line int) error {
	if p.depth == 0 && p.document.firstElement() != nil {
		return errors.New("the file has a second root element")
	}
	p.depth++
	if p.depth > depthMax {
		return fmt.Errorf("elements are nested more than %d levels deep", depthMax)
	}
	if len(t.Attr) > attributesMax {
		return fmt.Errorf("<%s> has more than %d attributes", t.Name.Local, attributesMax)
	}
	nameEnd := strings.IndexAny(source, " \t\n/>")
	qualifiedName := source[len("<"):nameEnd]
	p.current = p.current.add(newNamedNode(Element, t.Name, qualifiedName, line))
	return p.addAttributes(t, source[nameEnd:], line)
}

// addAttributes adds the attributes of t to the current element. source is the start tag after the
// element's name, and begins on line.
func (p *xmlParser) addAttributes(t xml.StartElement, source string, line int) error {
	// Package xml returns neither the prefixes nor the lines of attributes, so find them in the source.
	positions := attributeSyntax.FindAllStringSubmatchIndex(source, -1)
	if len(positions) != len(t.Attr) {
		return errors.New("invalid attribute syntax")
	}
	seen := map[string]bool{}
	offset := 0
	for i, a := range t.Attr {
		from, to := positions[i][2], positions[i][3] // bounds of the first submatch
		name := source[from:to]
		line += strings.Count(source[offset:from], "\n")
		offset = from
		followsSpace := from > 0 && strings.ContainsRune(" \t\n", rune(source[from-1]))
		if !followsSpace {
			return fmt.Errorf("<%s> needs a space before the attribute %s", p.current.qualifiedName(), name)
		}
		if seen[name] {
			return fmt.Errorf("<%s> has the attribute %s twice", p.current.qualifiedName(), name)
		}
		seen[name] = true
		attribute := p.current.add(newNamedNode(Attribute, a.Name, name, line))
		attribute.value = attributeSpaces.Replace(a.Value)
	}
	return nil
}

// newNamedNode returns an element or attribute. written is its name in the source.
func newNamedNode(kind Kind, name xml.Name, written string, line int) *node {
	prefix := strings.TrimSuffix(strings.TrimSuffix(written, name.Local), ":")
	return &node{kind: kind, name: name.Local, prefix: prefix, space: name.Space, line: line}
}

// addText adds character data to the current element. An element has at most one text node.
func (p *xmlParser) addText(text string, line int) error {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	if p.depth == 0 {
		return errors.New("there is text outside the root element")
	}
	t := p.texts[p.current]
	if t == nil {
		t = &pendingText{node: p.current.add(&node{kind: Text, line: line})}
		p.texts[p.current] = t
	}
	t.value.WriteString(text)
	t.node.value = t.value.String()
	return nil
}

// firstElement returns the first child element, or nil. For a document, that is the root element.
func (n *node) firstElement() *node {
	for _, child := range n.children {
		if child.kind == Element {
			return child
		}
	}
	return nil
}
