roots: main.newChat

# A killed copy leaves its clients' inboxes behind. A room drops each of them when it is full.
accept: deferred-removal:main.room.inboxes
