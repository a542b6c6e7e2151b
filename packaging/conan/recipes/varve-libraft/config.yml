versions:
  "0.22.1":
    folder: all
