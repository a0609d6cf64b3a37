// Writes names.tsv: java -cp kafka-clients-4.4.0.jar Names.java > names.tsv
import java.util.HexFormat;
import javax.security.auth.x500.X500Principal;
import org.apache.kafka.common.security.ssl.SslPrincipalMapper;

class Names {
    public static void main(String[] args) throws Exception {
        var out = new java.io.PrintStream(System.out, true, "UTF-8");
        for (var dn : new String[] {
            "", "CN=a, OU=b, O=c, L=d, ST=e, C=DE", "C=DE,CN=a,CN=b", "UID=u+CN=a+OU=long,DC=example,DC=org,STREET=s",
            "EMAILADDRESS=a@b.c,SERIALNUMBER=12,T=Dr,CN=a", "CN=a\\,OU\\=admin\\+\\<\\>\\#\\;\\\"\\\\/", "CN=\\ \\ a b\\ \\ ",
            "CN=J\u00fcrgen \u65e5", "CN=a\\00b", "CN=#020101", "CN=#12023132", "CN=#140161", "CN=#0c0120",
        }) {
            var der = new X500Principal(dn).getEncoded();
            out.println("dn\t" + HexFormat.of().formatHex(der) + "\t" + new X500Principal(der).getName());
        }
        for (var rules : new String[] {
            "DEFAULT", "", " , DEFAULT ,,", "default", "DEFAULTx", "RULE:a/b", "RULE:a/b/X", "RULE:a/b/LU", "RULE:(/b/", "RULE:a/b/ DEFAULT",
            "RULE:^CN=(.*?),OU=Users.*$/$1/", "RULE:^CN=(.*?),OU=(.*?),O=(.*?)$/$1@$2/L", "RULE:^.*[Cc][Nn]=([a-zA-Z0-9.]*).*$/$1/U,DEFAULT",
            "RULE:CN=Duke/x/", "RULE:CN=Duke|x/x/ , DEFAULT", "RULE:CN=D\\.ke.*/x/", "RULE:.*O=(a\\/b)/$1\\/c,d/", "RULE:.*/x/", "RULE:^.*$/x/",
            "RULE:(.*)/<$1>/", "RULE:CN=(.*?)/$1/", "RULE:CN=(\\w+).*/$1x$12$2\\$1\\\\$01/", "RULE:(?i)cn=(?<n>[^,]{1,9}).*/${n}/", "RULE:C.*/$0/L",
            "RULE:CN=(x)?.*/a$1/", "RULE:C(.*)/$/", "RULE:C(.*)/${n}/", "RULE:C.*//",
        }) {
            String name;
            try {
                name = SslPrincipalMapper.fromRules(rules).getName("CN=Duke,OU=Users,O=a/b");
            } catch (java.io.IOException e) {
                name = "(none)";
            } catch (IllegalArgumentException e) {
                name = "(invalid)";
            }
            out.println("rules\t" + rules + "\t" + name);
        }
    }
}
