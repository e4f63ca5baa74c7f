-- Why visitors can't follow a link: the status that they get, and the reason if there is one (`410 The sale is over`).
ALTER TABLE links ADD COLUMN disabled TEXT;
