package xmlimport

import (
	"errors"
	"html"
	"regexp"
	"strings"
)

// Limits on internal entities.
const (
	entitiesMax  = 256
	expansionMax = 1 << 20 // total size of all entity values and their uses, in bytes
)

var (
	internalEntity = regexp.MustCompile(`<!ENTITY\s+([\w.-]+)\s+(?:"([^"<]*)"|'([^'<]*)')\s*>`)
	nestedEntity   = regexp.MustCompile(`&#?[\w.-]+;`)
	errExpansion   = errors.New("the entities expand to too much text: replace them with their values")
)

// parseDoctype returns the internal text entities of a DOCTYPE declaration, and gives its node a
// status. It ignores external entities and entities with markup, so a reference to one is a syntax
// error. document is the complete text of the file.
func parseDoctype(n *node, declaration, document string) (map[string]string, error) {
	definitions := internalEntity.FindAllStringSubmatch(declaration, entitiesMax+1)
	if len(definitions) > entitiesMax {
		return nil, errExpansion
	}
	entities := map[string]string{}
	expandedSize := 0
	for _, m := range definitions {
		name := m[1]
		doubleQuoted := m[2]
		singleQuoted := m[3]
		value, complete := expandReferences(doubleQuoted+singleQuoted, entities, &expandedSize)
		uses := strings.Count(document, "&"+name+";")
		expandedSize += len(value) * uses
		if expandedSize > expansionMax {
			return nil, errExpansion
		}
		_, defined := entities[name] // in XML, the first definition applies
		if complete && !defined {
			entities[name] = value
		}
	}

	hasOtherDeclarations := strings.Contains(internalEntity.ReplaceAllString(declaration, ""), "<!")
	if hasOtherDeclarations {
		n.unsupported("External entities, entities with markup and DTD declarations are never loaded. Insert their content into the file.")
	} else {
		n.notNeeded("Internal entities were expanded. External DTDs are never loaded.")
	}
	return entities, nil
}

// expandReferences replaces the entity and character references in value, and reports whether it could
// replace all. It adds the length of each replacement to *expandedSize, and omits the replacements
// beyond expansionMax.
func expandReferences(value string, entities map[string]string, expandedSize *int) (expanded string, complete bool) {
	complete = true
	expanded = nestedEntity.ReplaceAllStringFunc(value, func(reference string) string {
		name := reference[1 : len(reference)-1] // between & and ;
		text, ok := entities[name]
		if !ok {
			text = html.UnescapeString(reference)
		}
		*expandedSize += len(text)
		unknown := text == reference
		if *expandedSize > expansionMax || unknown {
			complete = false
			return ""
		}
		return text
	})
	return expanded, complete
}
