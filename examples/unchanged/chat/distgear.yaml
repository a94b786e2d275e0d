roots: main.newChat
