package xmlimport

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
)

// documentsMax is the maximum number of XML files in one import.
const documentsMax = 64

// load parses activemq.xml and the files that it imports, and resolves placeholders and references.
func (c *converter) load() error {
	if err := c.definePlaceholders(); err != nil {
		return err
	}
	data, err := c.ReadFile(c.Path)
	if err != nil {
		return describeReadError(c.Path, err)
	}
	if err := c.addDocument(c.Path, data); err != nil {
		return err
	}
	c.resolvePlaceholders()
	c.resolveReferences()
	return nil
}

func describeReadError(path string, err error) error {
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		err = e.Err
	}
	return fmt.Errorf("cannot read %s: %w", path, err)
}

// addDocument parses an XML file, adds its top-level beans, and loads the files that they name.
func (c *converter) addDocument(path string, data []byte) error {
	document, err := parseXML(path, data)
	if err != nil {
		return err
	}
	document.assignRoles()
	c.documents = append(c.documents, document)
	return c.addBeans(document)
}

// addBeans adds the top-level beans below a node, and loads the files that they name.
func (c *converter) addBeans(parent *node) (err error) {
	for _, b := range parent.children {
		switch {
		case b.role != roleBean:
			continue
		case b.attribute("profile") != nil:
			b.unsupported("Spring profiles are not evaluated. Remove the profile attribute if the profile is active.")
		case b.isBeanList():
			b.accept()
			err = c.addBeans(b)
		case b.name == "import":
			err = c.loadImport(b)
		case isPlaceholderConfigurer(b):
			err = c.loadConfigurer(b)
		default:
			c.beans = append(c.beans, b)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// loadImport adds the document that an <import> element names, and sets the status of the element. An
// unreadable file is reported in that status and is not an error.
func (c *converter) loadImport(element *node) error {
	resource := element.property("resource").valueNode()
	location, _ := c.placeholders.expand(strings.TrimSpace(resource.peekText())) // checkPlaceholders reports an error
	isWebServer := webServerFile.MatchString(location)
	if !isWebServer {
		resource.markUsed()
	}
	path, data, err := c.readResource(location, element.file)
	switch {
	case err != nil && isWebServer:
		element.differs(
			"%s The file was not read. If it configures more than the web server, copy it next to activemq.xml and import again.",
			noWebServer,
		)
	case err != nil:
		element.unsupported(
			"The file was not imported: %v. "+
				"Copy it next to activemq.xml, or remove this element if the file does not configure the broker.",
			err,
		)
	case slices.ContainsFunc(c.documents, func(d *node) bool { return filepath.Clean(d.file) == path }):
		element.notNeeded("The file is already imported.")
	case len(c.documents) == documentsMax:
		element.unsupported("At most %d files are imported. Merge some of them.", documentsMax)
	default:
		element.property("resource").accept()
		if isWebServer {
			element.differs(noWebServer)
		} else {
			element.convert("The settings of %s were imported too.", path)
		}
		c.imports[path] = element
		return c.addDocument(path, data)
	}
	return nil
}

// readResource reads a Spring resource location, such as file:/etc/a or classpath:a, that appears
// in the given file. Configurations are often copied from another machine, so readResource also
// looks for the base name next to that file. It never uses the network.
func (c *converter) readResource(location, from string) (path string, data []byte, err error) {
	location = strings.ReplaceAll(strings.TrimSpace(location), `\`, "/")
	for _, scheme := range []string{"file://", "file:", "classpath:/", "classpath:", "classpath*:"} {
		location = strings.TrimPrefix(location, scheme)
	}
	if strings.Contains(location, "://") {
		return "", nil, errors.New("remote locations are never loaded")
	}
	dir := filepath.Dir(from)
	candidates := []string{filepath.Clean(location), filepath.Join(dir, filepath.Base(location))}
	if !filepath.IsAbs(location) {
		candidates = slices.Insert(candidates, 0, filepath.Join(dir, location))
	}
	for _, path = range candidates {
		data, err = c.ReadFile(path)
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	if err != nil {
		return "", nil, describeReadError(path, err)
	}
	return path, data, nil
}

// resolveReferences links each reference to the top-level bean that it names.
func (c *converter) resolveReferences() {
	byID := map[string]*node{}
	for _, b := range c.beans {
		byID[b.attribute("name").peekText()] = b
		byID[b.attribute("id").peekText()] = b
	}
	delete(byID, "") // the key of a missing name or ID
	for _, document := range c.documents {
		for n := range document.all() {
			n.target = byID[n.reference()]
		}
	}
}
