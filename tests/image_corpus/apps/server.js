const fs = require("fs");
const join = require("joiner"); // from node_modules, one folder up

console.log("started code-1");
require("http").createServer((_, response) => {
  fs.writeFileSync(`${__dirname}/../tmp/written`, "written");
  const files = [`${__dirname}/../page.txt`, "setting.txt", "/etc/release", "tmp/written"];
  response.end(join(["code-1", ...files.map((name) => fs.readFileSync(name)), process.env.RELEASE]));
}).listen(8080);
