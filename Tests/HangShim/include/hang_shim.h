// Preloaded: it declares nothing for Swift. See hang.c.
