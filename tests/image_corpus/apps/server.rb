#!/usr/bin/env ruby
require "socket"

root = File.expand_path("..", __dir__)
server = TCPServer.new("0.0.0.0", 8080)
warn "started code-1"
loop do
  Thread.new(server.accept) do |client|
    nil until client.gets.to_s.strip.empty?
    File.write("#{root}/tmp/written", "written")
    files = ["#{root}/page.txt", "setting.txt", "/etc/release", "tmp/written"]
    client.write("HTTP/1.0 200 OK\r\n\r\n", ["code-1", *files.map { File.read(_1) }, ENV["RELEASE"]].join(" "))
  ensure
    client.close
  end
end
