roots: main.newChat

# If a copy is killed, another one takes its clients out of their rooms.
inherit: defer leave in main.chat.listen
