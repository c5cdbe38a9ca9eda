import com.sun.net.httpserver.HttpServer;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;

public class Server {
    public static void main(String[] words) throws Exception {
        var server = HttpServer.create(new InetSocketAddress(8080), 0);
        server.createContext("/", call -> {
            var page = new String(Server.class.getResourceAsStream("/page.txt").readAllBytes());
            var text = String.join(" ", "code-1", page, Files.readString(Path.of("/etc/release")), System.getenv("RELEASE"));
            call.sendResponseHeaders(200, 0);
            try (var body = call.getResponseBody()) {
                body.write(text.getBytes());
            }
        });
        System.out.println("started code-1");
        server.start();
    }
}
