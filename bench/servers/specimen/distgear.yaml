# What `distgear init` chooses.
active: one
roots: main.main.s
own: main.chat.inboxes
