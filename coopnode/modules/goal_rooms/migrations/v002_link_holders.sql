-- Who else has had a guest's private link, and whether they could have entered the guest's address.
ALTER TABLE room_guests ADD COLUMN shown_to TEXT NOT NULL DEFAULT '';
ALTER TABLE room_guests ADD COLUMN is_email_from_link INTEGER NOT NULL DEFAULT 0;
