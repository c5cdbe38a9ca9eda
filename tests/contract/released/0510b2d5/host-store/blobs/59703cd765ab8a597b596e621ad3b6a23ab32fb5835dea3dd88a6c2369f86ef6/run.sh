cd "$SERVERS"; exec ./server "$1"  # 2
