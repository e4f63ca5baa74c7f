-- What a team writes down about a link. No link has notes yet, so the search index stays as it is.
ALTER TABLE links ADD COLUMN notes text;

-- A node of an earlier release doesn't know the column. If it deletes a link, the notes must be erased all the same.
CREATE FUNCTION erase_notes() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.notes := NULL;
    RETURN NEW;
END $$;
CREATE TRIGGER erase_notes BEFORE UPDATE OF url ON links
    FOR EACH ROW WHEN (NEW.url IS NULL AND NEW.notes IS NOT NULL) EXECUTE FUNCTION erase_notes();
