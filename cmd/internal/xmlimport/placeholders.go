package xmlimport

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"unicode/utf16"

	"github.com/magiconair/properties"
	"golang.org/x/text/encoding/charmap"

	"baton/node/pkg/textfile"
)

// Limits on placeholders.
const (
	nestingMax    = 32
	expansionsMax = 100_000  // placeholders in one import
	expandedMax   = 16 << 20 // total size of their values in bytes
)

// placeholders resolves Spring's ${name} and ${name:default} syntax. Names, defaults and values may
// contain further placeholders.
type placeholders struct {
	sources     []propertySource // the first source that defines a name wins
	environment propertySource
	builtIn     map[string]string // system properties that ActiveMQ's start script sets
	skipped     []skippedFile

	fromEnvironment []string // names that were resolved by the environment
	unresolved      []string // placeholders without a value in the text that is being expanded
	embedded        bool     // one of the unresolved placeholders is part of a longer text
	count, size     int
}

// A skippedFile is a properties file that could not be read.
type skippedFile struct {
	property *node // names the file
	err      error
}

// An expansion is the outcome of replacing the placeholders in one value.
type expansion struct {
	err             error    // nil if all placeholders were resolved
	fromEnvironment []string // names that were resolved by the environment
}

type propertySource func(name string) (value string, ok bool)

func mapSource(m map[string]string) propertySource {
	return func(name string) (string, bool) {
		value, ok := m[name]
		return value, ok
	}
}

// definePlaceholders adds the definitions that do not come from activemq.xml.
// These are the files of --properties, the values of --set, the environment, and the system properties of
// ActiveMQ's start script.
func (c *converter) definePlaceholders() error {
	p := &c.placeholders
	values := map[string]string{}
	for _, path := range c.PropertyFiles {
		data, err := c.ReadFile(path)
		if err != nil {
			return describeReadError(path, err)
		}
		file, err := parseProperties(path, textfile.Decode(data), properties.UTF8)
		if err != nil {
			return err
		}
		maps.Copy(values, file)
	}
	maps.Copy(values, c.Properties)
	p.sources = []propertySource{mapSource(values)}
	p.environment = func(name string) (value string, ok bool) {
		if c.LookupEnv == nil {
			return "", false
		}
		value, ok = c.LookupEnv(name)
		if ok {
			p.fromEnvironment = append(p.fromEnvironment, name)
		}
		return value, ok
	}
	p.builtIn = startScriptProperties(filepath.Dir(c.Path))
	return nil
}

// startScriptProperties returns the system properties that ActiveMQ has if its configuration directory is conf.
func startScriptProperties(conf string) map[string]string {
	return map[string]string{
		"activemq.conf":  conf,
		"activemq.base":  filepath.Join(conf, ".."),
		"activemq.home":  filepath.Join(conf, ".."),
		"activemq.data":  filepath.Join(conf, "..", "data"),
		"java.io.tmpdir": "/tmp",
	}
}

// parseProperties parses a file in the format of java.util.Properties.
func parseProperties(path string, data []byte, encoding properties.Encoding) (map[string]string, error) {
	if encoding == properties.ISO_8859_1 {
		data, _ = charmap.ISO8859_1.NewDecoder().Bytes(data) // every byte is valid
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	file, err := loader.LoadBytes(propertyEscape.ReplaceAllFunc(data, decodeSurrogatePair))
	if err != nil { // the error text may quote a secret
		return nil, fmt.Errorf(`%s is not a valid properties file: check its \u escapes and line continuations`, path)
	}
	return file.Map(), nil
}

// propertyEscape matches an escaped backslash or an escaped UTF-16 surrogate pair.
var propertyEscape = regexp.MustCompile(`\\\\|\\u(?i:d[89ab][0-9a-f]{2})\\u(?i:d[c-f][0-9a-f]{2})`)

// decodeSurrogatePair converts a match of propertyEscape to UTF-8 if it is a surrogate pair. Package
// properties would replace both halves with U+FFFD.
func decodeSurrogatePair(match []byte) []byte {
	var high, low rune
	if _, err := fmt.Sscanf(string(match), `\u%4x\u%4x`, &high, &low); err != nil {
		return match
	}
	return []byte(string(utf16.DecodeRune(high, low)))
}

var configurerType = regexp.MustCompile(`^property-placeholder$|Placeholder(Configurer)?$`)

func isPlaceholderConfigurer(b *node) bool { return configurerType.MatchString(b.beanType()) }

// loadConfigurer adds the definitions of a PropertyPlaceholderConfigurer or a
// context:property-placeholder. As in Spring, files override inline properties, a later file
// overrides an earlier one, and an earlier configurer overrides a later one.
func (c *converter) loadConfigurer(b *node) error {
	b.accept()
	inline, files := map[string]string{}, map[string]string{}
	encoding := convertFileEncoding(b)
	if p := b.property("location", "locations"); p != nil {
		if err := c.loadLocations(p, encoding, files); err != nil {
			return err
		}
	}
	if p := b.property("properties", "default-properties"); p != nil {
		loadInlineProperties(p, inline)
	}
	if p := b.property("persistent-id"); p != nil {
		p.notNeeded("Names a configuration in an OSGi container.")
		c.warn(
			p,
			"The container's configuration can override these placeholders, and was not read. "+
				"If it exists, pass its .cfg file with --properties.",
		)
	}
	c.placeholders.sources = append(c.placeholders.sources, c.orderSources(b, files, inline)...)
	for _, p := range b.children {
		if p.role == roleProperty && configurerOptions.MatchString(p.propertyName()) {
			p.notNeeded("Each placeholder that Baton needs must have a value, and ENC(...) values are never decrypted.")
		}
	}
	return nil
}

// convertFileEncoding returns the encoding of the properties files that the configurer b names.
func convertFileEncoding(b *node) properties.Encoding {
	fileEncoding := b.property("fileEncoding", "file-encoding")
	if !strings.EqualFold(fileEncoding.textOr(""), "UTF-8") {
		return properties.ISO_8859_1
	}
	fileEncoding.convert("The properties files were read as UTF-8.")
	return properties.UTF8
}

// orderSources returns the sources of the configurer b in the order of precedence. The environment comes
// first if the configurer's mode says so. It accepts the properties that determine the order.
func (c *converter) orderSources(b *node, files, inline map[string]string) []propertySource {
	sources := []propertySource{mapSource(files), mapSource(inline)}
	override := b.property("localOverride", "local-override")
	localOverride := override.boolOr(false)
	if localOverride {
		slices.Reverse(sources)
	}
	mode := b.property("systemPropertiesModeName", "systemPropertiesMode", "system-properties-mode")
	usesEnvironment := b.name == "property-placeholder" || strings.Contains(b.beanType(), "PropertySources")
	const overrideMode = "2" // value of SYSTEM_PROPERTIES_MODE_OVERRIDE
	modeName := mode.textOr("")
	isOverrideMode := strings.HasSuffix(modeName, "OVERRIDE") || modeName == overrideMode
	isEnvironmentMode := usesEnvironment && (modeName == "" || modeName == "ENVIRONMENT")
	if isOverrideMode || (isEnvironmentMode && !localOverride) {
		sources = slices.Insert(sources, 0, c.placeholders.environment)
	}
	override.accept()
	mode.accept()
	return sources
}

var configurerOptions = regexp.MustCompile(`^(ignore.*|order|searchSystemEnvironment|constructor-arg|update-strategy)$`)

// loadLocations adds the content of the files that a property names to values. A missing file is
// only an error if a needed placeholder remains unresolved.
func (c *converter) loadLocations(p *node, encoding properties.Encoding, values map[string]string) error {
	var read []string
	for _, n := range p.values() {
		locations, _ := c.placeholders.expand(n.value) // the error below quotes an unresolved placeholder
		for location := range strings.SplitSeq(locations, ",") {
			path, data, err := c.readResource(location, p.file)
			if err != nil {
				c.placeholders.skipped = append(c.placeholders.skipped, skippedFile{p, err})
				continue
			}
			file, err := parseProperties(path, data, encoding)
			if err != nil {
				return err
			}
			maps.Copy(values, file)
			read = append(read, path)
		}
	}
	if len(read) == 0 {
		p.notNeeded("No file could be read, and no imported value has a placeholder.")
	} else {
		p.convert("Placeholders were read from %s.", strings.Join(read, ", "))
	}
	return nil
}

// loadInlineProperties adds the entries or the text of a property to values.
// It also sets the status of the property.
func loadInlineProperties(p *node, values map[string]string) {
	if text := p.valueNode(); text != nil {
		inline, err := parseProperties("The text", []byte(text.value), properties.UTF8)
		if err != nil {
			p.unsupported("%v.", err)
		}
		maps.Copy(values, inline)
	}
	for n := range p.all() {
		if n.kind != Element {
			continue
		}
		switch {
		case n.name == "prop": // Spring
			values[n.attribute("key").rawText()] = strings.TrimSpace(n.textChild().rawText())
		case n.name == "property" && n.parent.name == "default-properties": // OSGi Blueprint
			values[n.attribute("name").rawText()] = n.attribute("value").rawText()
			n.convert("Defines a placeholder.")
		}
	}
	p.convert("Defines placeholders.")
}

// resolvePlaceholders replaces the placeholders in all values, except in their own definitions.
func (c *converter) resolvePlaceholders() {
	var visit func(n *node)
	visit = func(n *node) {
		if n.role == roleBean && isPlaceholderConfigurer(n) {
			return
		}
		c.placeholders.expandNode(n)
		for _, child := range n.children {
			visit(child)
		}
	}
	for _, document := range c.documents {
		visit(document)
	}
}

// expandNode replaces the placeholders in the value of a node, and records the outcome in the node.
func (p *placeholders) expandNode(n *node) {
	p.fromEnvironment = nil // expand lists the environment variables that it uses
	value, err := p.expand(n.value)
	if err != nil && p.embedded && n.isSecret() {
		err = errPlaceholderInSecret // the original error could quote a part of the secret
	}
	if value != n.value || err != nil {
		n.value = value
		n.expansion = &expansion{err, p.fromEnvironment}
	}
}

// checkPlaceholders examines the placeholders in the values that the result depends on. The error
// lists every failure.
// It also adds warnings for values from the environment and for skipped properties files.
func (c *converter) checkPlaceholders() error {
	usesPlaceholders, errs := c.checkUsedExpansions()
	if errs != nil {
		for _, skipped := range c.placeholders.skipped { // a skipped file may define the missing placeholders
			errs = append(errs, skipped.property.errorf("%v", skipped.err))
		}
		errs = append(errs, errors.New("define placeholders with --set NAME=VALUE, --properties FILE or environment variables"))
		return errors.Join(errs...)
	}
	if !usesPlaceholders {
		return nil
	}
	for _, skipped := range c.placeholders.skipped {
		c.warn(
			skipped.property,
			"A properties file was skipped: %v. "+
				"If it defines a placeholder of an imported setting, copy it next to activemq.xml and import again.",
			skipped.err,
		)
	}
	return nil
}

// checkUsedExpansions reports whether a value that the result depends on has a placeholder, and returns the
// errors of those values. It warns about each placeholder that was taken from the environment.
func (c *converter) checkUsedExpansions() (usesPlaceholders bool, errs []error) {
	for _, document := range c.documents {
		for n := range document.all() {
			if !n.isUsed || n.expansion == nil {
				continue
			}
			usesPlaceholders = true
			if n.expansion.err != nil {
				errs = append(errs, n.errorf("%v", n.expansion.err))
			}
			for _, name := range n.expansion.fromEnvironment {
				c.warn(n, "${%s} was taken from the environment of this command. Check that ActiveMQ runs with the same value.", name)
			}
		}
	}
	return usesPlaceholders, errs
}

var errPlaceholderInSecret = errors.New(
	"unresolved placeholder inside a password: its name is not shown, because it may be part of the password",
)

var secretName = regexp.MustCompile(`(?i)password|secret|token`)

// isSecret reports whether a node is part of a property that holds a password or a token.
func (n *node) isSecret() bool {
	if n == nil {
		return false
	}
	names := n.propertyName() + " " + n.attribute("key").peekText()
	return secretName.MatchString(names) || n.parent.isSecret()
}

// systemLookup matches the Spring expressions that only read a system property or an environment
// variable, with an optional default.
var systemLookup = regexp.MustCompile(
	`#\{\s*(?:systemProperties|systemEnvironment|environment)\['([^':{}]+)'\]\s*(?:\?(:)\s*'?([^'{}]*?)'?\s*)?\}`,
)

// expand replaces the placeholders in text. After an error, the result still contains the placeholders
// that could not be replaced. Errors name the placeholder, but never a value.
func (p *placeholders) expand(text string) (string, error) {
	p.unresolved = nil
	p.embedded = false
	rewritten := systemLookup.ReplaceAllString(text, "$${$1$2$3}") // to ${name} or ${name:default}
	expanded, err := p.expandNested(rewritten, nil)
	switch {
	case err != nil:
		return text, err
	case p.unresolved != nil:
		return expanded, fmt.Errorf("unresolved placeholder %s", strings.Join(p.unresolved, ", "))
	}
	return expanded, nil
}

// expandNested is like expand. active lists the placeholders that are being expanded.
func (p *placeholders) expandNested(text string, active []string) (string, error) {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(text, "${")
		end := indexOutsideBraces(rest, '}')
		if !found || end < 0 { // Spring keeps an unterminated placeholder as text
			return out.String() + text, nil
		}
		unresolvedBefore := len(p.unresolved)
		value, err := p.resolve(rest[:end], active)
		after := rest[end+1:]
		hasOtherText := out.Len() > 0 || before != "" || after != ""
		if len(p.unresolved) > unresolvedBefore && hasOtherText {
			p.embedded = true
		}
		p.size += len(value)
		if p.size > expandedMax {
			err = cmp.Or(err, errTooComplex)
		}
		if err != nil {
			return "", err
		}
		out.WriteString(before + value)
		text = after
	}
}

var errTooComplex = errors.New("the placeholders are nested too deeply or expand to too much text")

// resolve returns the value of one placeholder, given the text between its braces.
// A placeholder without a value is added to p.unresolved and returned as text.
// active lists the placeholders that are being expanded.
func (p *placeholders) resolve(content string, active []string) (string, error) {
	const unnamed = "" // an entry of active that only counts towards nestingMax
	p.count++
	if p.count > expansionsMax || len(active) > nestingMax {
		return "", errTooComplex
	}

	// The name may itself contain placeholders.
	rawName, defaultValue, hasDefault := cutDefault(content)
	unresolvedBefore := len(p.unresolved)
	name, err := p.expandNested(rawName, append(active, unnamed))
	if err != nil {
		return "", err
	}
	if name != unnamed && slices.Contains(active, name) {
		return "", fmt.Errorf("the placeholder ${%s} refers to itself", name)
	}

	allSources := append(slices.Clip(p.sources), p.environment, mapSource(p.builtIn))
	for _, source := range allSources {
		if value, ok := source(name); ok {
			return p.expandNested(value, append(active, name))
		}
	}
	nameResolved := len(p.unresolved) == unresolvedBefore
	if hasDefault && nameResolved {
		return p.expandNested(defaultValue, append(active, unnamed))
	}
	// A name that contains an unresolved placeholder is incomplete, so it is not listed.
	text := "${" + name + "}"
	if !strings.Contains(name, "${") && !slices.Contains(p.unresolved, text) {
		p.unresolved = append(p.unresolved, text)
	}
	return text, nil
}

// cutDefault splits name:default at the first colon that is not part of a nested placeholder.
func cutDefault(content string) (name, otherwise string, found bool) {
	if i := indexOutsideBraces(content, ':'); i >= 0 {
		return content[:i], content[i+1:], true
	}
	return content, "", false
}

// indexOutsideBraces returns the index of the first c that is not inside a pair of braces, or -1.
func indexOutsideBraces(text string, c byte) int {
	depth := 0
	for i := range len(text) {
		switch {
		case text[i] == c && depth == 0:
			return i
		case text[i] == '{':
			depth++
		case text[i] == '}':
			depth--
		}
	}
	return -1
}
