-- What a team writes down about a link. No link has notes yet, so the search index stays as it is.
ALTER TABLE links ADD COLUMN notes TEXT;
