import java.util.*;
import javax.security.auth.callback.CallbackHandler;
import javax.security.sasl.*;

// The JDK's GSSAPI, which is Kafka's. Tokens are lines of base64. It is a client, a client that wants an AP-REP, a server.
public class Peer {
    static final Scanner in = new Scanner(System.in);

    static byte[] read() { return Base64.getDecoder().decode(in.nextLine()); }

    static void write(byte[] token) { System.out.println(token == null ? "" : Base64.getEncoder().encodeToString(token)); }

    public static void main(String[] args) throws Exception {
        for (String mutual : List.of("false", "true")) {
            SaslClient c = Sasl.createSaslClient(new String[] {"GSSAPI"}, "admin", "kafka", "localhost", Map.of(Sasl.SERVER_AUTH, mutual), null);
            for (byte[] token = {}; !c.isComplete(); token = read()) write(c.evaluateChallenge(token));
        }
        CallbackHandler allow = callbacks -> ((AuthorizeCallback) callbacks[0]).setAuthorized(true);
        SaslServer s = Sasl.createSaslServer("GSSAPI", "kafka", "localhost", Map.of(), allow);
        while (!s.isComplete()) write(s.evaluateResponse(read()));
        write(s.getAuthorizationID().getBytes());
    }
}
