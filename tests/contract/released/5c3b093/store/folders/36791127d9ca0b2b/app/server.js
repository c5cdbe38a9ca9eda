const fs = require('fs')

const read = (file) => fs.readFileSync(file, 'utf8')

const versions = () => ({
  library: require('dep'),
  besideCode: read(`${__dirname}/data/version`),
  byVariable: read(`${process.env.DATA}/version`),
  byDirectory: read('data/version'),
})

require('http')
  .createServer((_, response) => response.end(JSON.stringify(versions())))
  .listen(+process.env.PORT, '127.0.0.1')
