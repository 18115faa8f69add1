// Package textfmt formats durations, counts, paragraphs and tables. The commands, the console, the
// demo and the admin API share it. All widths are in terminal cells.
package textfmt
